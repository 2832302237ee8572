/** Describes the installation that the local trials pretend to run in. @module */
import type { InjectionSettings } from '@letterlock/core/injection';
import {
  imageDigest as agentImageDigest,
  settings as injectionSettings,
} from '../../../packages/core/src/injection/testing/injection-world.ts';
import { agentStartupCommand } from '@letterlock/protocol';

export const localSettings: InjectionSettings = {
  ...injectionSettings,
  instanceKey: undefined,
  startupCommand: agentStartupCommand,
};
export const localDigests = [agentImageDigest];

const { trustDomain, serviceNamespace, image, directOrigin, agentTarget } = localSettings;

/** The `letterlock.yaml` from which keepers and writers take their pinned settings. */
export const localConfiguration = {
  trustDomain,
  kubernetes: {
    namespace: serviceNamespace,
    agent: { image, digests: localDigests, directOrigin, target: agentTarget },
  },
};
