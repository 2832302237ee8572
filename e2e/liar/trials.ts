/** Turns the classification into trials: one for each field and recipient, and one for each attack. @module */
import { attackClassification, classify, type Classification } from './classification.ts';
import { listFields } from './fields.ts';
import { listMessages, recipientScenarios, type Party } from './messages.ts';
import { listPodFields } from './pod-fields.ts';
import type { Lie } from './server/liar.ts';
import type { BindingOptions } from './tenant.ts';

export interface Trial {
  readonly title: string;
  /** Undefined for a control with an honest server. */
  readonly lie: Lie | undefined;
  /** Whether the lie is in what the webhook adds to the pod. */
  readonly isInPod: boolean;
  readonly victim: Party;
  readonly scenario: BindingOptions['scenario'];
  readonly effect: Classification['effect'];
  readonly keyHeldBy?: 'Service';
}

/** The only scenarios in which a writer requests these messages. */
const writerScenarios: Readonly<Record<string, Trial['scenario']>> = { keyRequests: 'once', readSecret: 'changeKey' };

export function listTrials(): readonly Trial[] {
  const messages = listMessages();
  const fieldTrials = [...listFields(messages), ...listPodFields()].flatMap((field): readonly Trial[] => {
    const { effect } = classify(field.name);
    const isInPod = field.message === 'pod';
    const { recipients, scenario } = messages.get(field.message) ?? {
      recipients: ['keeper'] as const,
      scenario: 'versions' as const,
    };
    // All recipients share the code that reads a message, so a harmless field is tried on the first one only.
    const victims = effect === 'harmless' ? recipients.slice(0, 1) : recipients;
    return victims.map((victim) => ({
      title: `${field.name} to the ${victim}`,
      lie: field,
      isInPod,
      victim,
      effect,
      scenario: (victim === 'writer' ? writerScenarios[field.message] : undefined) ?? scenario,
    }));
  });
  const attackTrials = Object.entries(attackClassification).map(
    ([name, { victim, scenario = 'versions', effect = 'rejects', isInPod = false }]): Trial => ({
      title: name,
      lie: { name } as Lie,
      isInPod,
      victim,
      scenario,
      effect,
    }),
  );
  return [...fieldTrials, ...attackTrials];
}

const control = { isInPod: false, victim: 'agent', scenario: 'versions', effect: 'ignores' } as const;

/** Returns the trials that test the harness: honest runs, and lies that must succeed when the service holds the key. */
export function listControls(): readonly Trial[] {
  const scenarios = ['versions', 'once', 'restart', 'update', 'podWrite', 'tokenWrite', ...recipientScenarios] as const;
  const template = listFields().find(({ name }) => name === 'Watch.delivery.files.template');
  const forgery = { name: 'forges a version as if the service held the key' } as const;
  return [
    ...scenarios.map((scenario) => ({ ...control, title: `honest ${scenario}`, lie: undefined, scenario })),
    { ...control, title: 'unprotected secret', lie: undefined, keyHeldBy: 'Service' },
    { ...control, title: 'unprotected template', lie: template, keyHeldBy: 'Service' },
    { ...control, title: 'unprotected version', lie: forgery, keyHeldBy: 'Service' },
  ];
}
