/**
 * Handlers for wraps (one-time secrets) and versioned secrets. The agents' gRPC API reuses the exported functions.
 * @module
 */
import type { Permitted, Proven, ReadPermission } from '@letterlock/core';
import { readEnvelope, type ReadEnvelope } from '@letterlock/crypto';
import {
  routes,
  type AcknowledgeRequest,
  type Envelope,
  type OpenRequest,
  type ReadSecretRequest,
} from '@letterlock/protocol';
import type { SuccessResponse } from './response.ts';
import { defineEndpoint, ok, type Exchange } from './endpoint.ts';
import type { UnsealedServices } from './ports.ts';
import type { Segments } from './routing.ts';

export const parseProvenEnvelope = ({ request }: Proven<Envelope>): ReadEnvelope => readEnvelope(request);

export async function storeWrap(
  { wraps }: UnsealedServices,
  permission: Permitted<'wrap.store'>,
  read: ReadEnvelope,
  { services, body }: Exchange,
): Promise<SuccessResponse> {
  const { created, rcpt } = await wraps.store(permission, body, read);
  if (created) services.metrics.wrapChanged('stored');
  return ok({ rcpt }, created ? 201 : 200);
}

export async function openWrap(
  { wraps }: UnsealedServices,
  permission: Permitted<'wrap.open'>,
  request: OpenRequest,
  { services }: Exchange,
): Promise<SuccessResponse> {
  const body = await wraps.open(permission, request);
  services.metrics.wrapChanged('delivered');
  return { status: 200, body };
}

export async function acknowledgeWrap(
  { wraps }: UnsealedServices,
  permission: Permitted<'wrap.acknowledge'>,
  request: AcknowledgeRequest,
  { services }: Exchange,
): Promise<SuccessResponse> {
  const receipt = await wraps.acknowledge(permission, request);
  services.metrics.wrapChanged('acknowledged');
  return ok(receipt);
}

export async function writeSecret(
  { secrets }: UnsealedServices,
  permission: Permitted<'secret.write'>,
  read: ReadEnvelope,
  { services, body }: Exchange,
): Promise<SuccessResponse> {
  const { created, rcpt } = await secrets.write(permission, body, read);
  if (created) services.metrics.secretChanged('written');
  return ok({ rcpt }, created ? 201 : 200);
}

export const createReadAction = ({ path }: { readonly path: string }) => ({ act: 'secret.read', path }) as const;

export async function readSecret(
  { secrets }: UnsealedServices,
  permission: ReadPermission,
  request: ReadSecretRequest,
  { services }: Exchange,
): Promise<SuccessResponse> {
  const body = await secrets.read(permission, request);
  services.metrics.secretChanged('read');
  return { status: 200, body };
}

const getId = (segments: Segments): string => segments['id']!;

export const contentEndpoints = {
  wrap: defineEndpoint(routes.wrap, {
    read: parseProvenEnvelope,
    action: ({ header: { id, path, wrt: writer } }) => ({ act: 'wrap.store', id, path, writer }),
    run: storeWrap,
  }),
  open: defineEndpoint(routes.open, {
    action: (_, segments) => ({ act: 'wrap.open', id: getId(segments) }),
    run: openWrap,
  }),
  acknowledge: defineEndpoint(routes.acknowledge, {
    action: (_, segments) => ({ act: 'wrap.acknowledge', id: getId(segments) }),
    run: acknowledgeWrap,
  }),
  revoke: defineEndpoint(routes.revoke, {
    action: (_, segments) => ({ act: 'wrap.revoke', id: getId(segments) }),
    run: async ({ wraps }, permission, _, { services }) => {
      const receipt = await wraps.revoke(permission);
      services.metrics.wrapChanged('revoked');
      return ok(receipt);
    },
  }),
  status: defineEndpoint(routes.status, {
    action: (_, segments) => ({ act: 'wrap.status', id: getId(segments) }),
    run: async ({ wraps }, permission) => ok(await wraps.status(permission)),
  }),

  writeSecret: defineEndpoint(routes.writeSecret, {
    read: parseProvenEnvelope,
    action: ({ header: { id, path, wrt: writer } }) => ({ act: 'secret.write', id, path, writer }),
    run: writeSecret,
  }),
  prepareVersion: defineEndpoint(routes.prepareVersion, {
    action: ({ path }) => ({ act: 'secret.prepare', path }),
    run: async ({ secrets }, permission, request) => ok(await secrets.prepare(permission, request)),
  }),
  readSecret: defineEndpoint(routes.readSecret, {
    action: createReadAction,
    run: readSecret,
  }),
  listSecrets: defineEndpoint(routes.listSecrets, {
    action: ({ path }) => ({ act: 'secret.list', path }),
    run: async ({ secrets }, permission, request) => ok(await secrets.list(permission, request)),
  }),
  secretVersions: defineEndpoint(routes.secretVersions, {
    action: ({ path }) => ({ act: 'secret.versions', path }),
    run: async ({ secrets }, permission, request) => ok(await secrets.versions(permission, request)),
  }),
  secretReaders: defineEndpoint(routes.secretReaders, {
    action: ({ path }) => ({ act: 'secret.versions', path }),
    run: async ({ secrets }, permission, request) => ok(await secrets.readers(permission, request)),
  }),
  destroySecret: defineEndpoint(routes.destroySecret, {
    action: ({ path }) => ({ act: 'secret.destroy', path }),
    run: async ({ secrets }, permission, request, { services }) => {
      const receipt = await secrets.destroy(permission, request);
      services.metrics.secretChanged('destroyed');
      return ok(receipt);
    },
  }),
};
