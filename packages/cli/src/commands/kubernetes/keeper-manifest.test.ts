import { delimiter } from 'node:path';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { keeperRules, parsePins } from '@letterlock/keeper';
import { parseAllDocuments } from 'yaml';
import { buildHealthyCluster, writeFakeKubectl } from '../../testing/fake-cluster.ts';
import { createHome, runCli, splitCommandLine, type Home, type CliResult } from '../../testing/run-cli.ts';

jest.setTimeout(180_000);

const digest = `sha256:${'a1'.repeat(32)}`;
const bindingOption = '--binding shop/orders-db';
const commonOptions = `${bindingOption} --namespace keepers --key-secret shop-keeper`;
const trust = `${'A'.repeat(42)}E`;
let home: Home;

/** Installs a fake kubectl that returns the chart's objects and the given objects of a deployed keeper. */
function fakeCluster(
  state: { readonly deployed?: readonly Manifest[]; readonly userId?: number; readonly isOpenShift?: boolean } = {},
  configMapName = 'letterlock-installation',
): void {
  const { deployed = [], userId = 65_532, isOpenShift = false } = state;
  const cluster = buildHealthyCluster(0);
  const configuration = { trustDomain: 'cluster.local', kubernetes: { agent: { digests: [digest], userId } } };
  const data = { 'letterlock.yaml': JSON.stringify(configuration), openShift: String(isOpenShift) };
  const configmap = [
    { metadata: { name: configMapName }, data },
    ...deployed.filter(({ kind }) => kind === 'ConfigMap'),
  ];
  const deployments = deployed.filter(({ kind }) => kind === 'Deployment');
  writeFakeKubectl(home.path('bin'), { ...cluster, objects: { ...cluster.objects, configmap, deployments } });
}

beforeEach(() => {
  home = createHome();
  fakeCluster();
});
afterEach(() => home[Symbol.dispose]());

function run(line: string, command = 'manifest'): Promise<CliResult> {
  const environment = { PATH: [home.path('bin'), process.env['PATH']].join(delimiter), LETTERLOCK_TRUST: trust };
  return runCli(splitCommandLine(`keeper ${command} ${line}`), { home, environment });
}

interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly data?: Readonly<Record<string, string>>;
  readonly rules?: unknown;
  readonly subjects?: unknown;
  readonly spec?: {
    readonly selector: unknown;
    readonly template: {
      readonly metadata: { readonly annotations: unknown };
      readonly spec: {
        readonly containers: readonly object[];
        readonly volumes: readonly object[];
        readonly securityContext: object;
      };
    };
  };
}

async function print(line: string): Promise<readonly Manifest[]> {
  const { status, stdout, stderr } = await run(line);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  return parseAllDocuments(stdout).map((document) => document.toJS() as Manifest);
}

const getTemplate = (manifests: readonly Manifest[]) => manifests.at(-1)!.spec!.template;
const readPins = (manifests: readonly Manifest[]) =>
  parsePins(manifests.find(({ kind }) => kind === 'ConfigMap')!.data!['injection.json']!);

describe('letterlock keeper manifest', () => {
  test("pins a release key, and keeps it but drops the chart's digests when the lowest number is raised", async () => {
    const key = `-${'B'.repeat(41)}E`;
    const getArguments = (manifests: readonly Manifest[]): string =>
      (getTemplate(manifests).spec.containers[0] as { readonly args: readonly string[] }).args.join(' ');
    const deployed = await print(`${commonOptions} --release-key ${key}`);
    expect(getArguments(deployed)).toContain(`--agent-image ${digest} --release-key=${key} --min-release=1 `);
    fakeCluster({ deployed });
    const raised = await print(`${commonOptions} --min-release 3`);
    expect(getArguments(raised)).toContain(`${bindingOption} --release-key=${key} --min-release=3 `);
    expect(readPins(raised).digests).toEqual([]);
  });

  test('prints a keeper with pinned settings, probes and a Role in the namespace of each binding', async () => {
    const bindings = 'shop/orders-db shop/payments bank/ledger';
    const manifests = await print(`--binding ${bindings} --namespace keepers --key-secret shop-keeper`);
    expect(manifests.map(({ kind, metadata }) => `${kind} ${metadata.namespace}/${metadata.name}`)).toEqual([
      'ServiceAccount keepers/letterlock-keeper',
      'Role shop/letterlock-keeper:keepers:letterlock-keeper',
      'RoleBinding shop/letterlock-keeper:keepers:letterlock-keeper',
      'Role bank/letterlock-keeper:keepers:letterlock-keeper',
      'RoleBinding bank/letterlock-keeper:keepers:letterlock-keeper',
      'ConfigMap keepers/letterlock-keeper-settings',
      'Deployment keepers/letterlock-keeper',
    ]);
    expect(manifests[1]?.rules).toEqual(keeperRules);
    expect(manifests[2]?.subjects).toEqual([
      { kind: 'ServiceAccount', name: 'letterlock-keeper', namespace: 'keepers' },
    ]);
    expect(readPins(manifests)).toMatchObject({ digests: [digest], settings: [{ trustDomain: 'cluster.local' }] });
    // Earlier releases used this selector. It is immutable, so any other one would break an upgrade in place.
    expect(manifests.at(-1)?.spec?.selector).toEqual({
      matchLabels: { 'app.kubernetes.io/name': 'letterlock-keeper' },
    });
    const { metadata, spec } = getTemplate(manifests);
    expect(metadata.annotations).toMatchObject({ 'letterlock.dev/inject': 'false' });
    expect(spec.securityContext).toMatchObject({ runAsUser: 65_532, fsGroup: 65_532 });
    expect(spec.containers).toMatchObject([
      {
        image: 'letterlock-server:1',
        args: splitCommandLine(
          `keep --binding ${bindings} --agent-image ${digest} --injection-settings /settings/injection.json --health-port 8081`,
        ),
        env: [
          { name: 'LETTERLOCK_ADDRESS', value: 'https://letterlock.ll.svc:8443' },
          { name: 'LETTERLOCK_KEY', value: '/key/keeper.key' },
          { name: 'LETTERLOCK_TRUST', value: trust },
          { name: 'HOME' },
        ],
        livenessProbe: { httpGet: { path: '/livez' } },
        readinessProbe: { httpGet: { path: '/readyz' } },
      },
    ]);
    expect(spec.volumes).toMatchObject([
      { secret: { secretName: 'shop-keeper' } },
      { name: 'state' },
      { name: 'settings' },
    ]);
  });

  test('applies the options for replicas, pull secrets and templates, and sets no ids on OpenShift', async () => {
    fakeCluster({ isOpenShift: true });
    const manifests = await print(`${commonOptions} --replicas 2 --image-pull-secret registry --without-template`);
    expect(manifests.slice(-2)).toMatchObject([
      { kind: 'PodDisruptionBudget', spec: { maxUnavailable: 1 } },
      { spec: { replicas: 2, template: { spec: { imagePullSecrets: [{ name: 'registry' }] } } } },
    ]);
    const { containers, securityContext } = getTemplate(manifests).spec;
    expect(containers).toMatchObject([{ args: expect.arrayContaining(['--without-template']) }]);
    expect(securityContext).toEqual({ runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } });
  });

  test('uses the key of a card, a given image and an assigned user', async () => {
    const uri = 'pkcs11:token=keeper?module-path=/lib/hsm.so&pin-source=file:/key/pin';
    const manifests = await print(
      `${bindingOption} --namespace keepers --pkcs11 ${uri} --image registry.example/hsm:1 --assigned-user`,
    );
    const { containers, securityContext } = getTemplate(manifests).spec;
    expect(containers).toMatchObject([{ image: 'registry.example/hsm:1' }]);
    expect(JSON.stringify(containers)).toContain(uri);
    expect(securityContext).not.toHaveProperty('runAsUser');
  });

  test('passes only the flags that the keeper of an older chart supports', async () => {
    fakeCluster({}, 'letterlock-server');
    const { stdout, stderr } = await run(commonOptions);
    const [container] = getTemplate(parseAllDocuments(stdout).map((document) => document.toJS() as Manifest)).spec
      .containers;
    expect(container).toMatchObject({ args: splitCommandLine(`keep ${bindingOption} --agent-image ${digest}`) });
    expect(container).not.toHaveProperty('readinessProbe');
    expect(stderr).toContain('The installed chart is older');
  });

  test('retains the deployed settings after the chart changed, and replaces the pods', async () => {
    const deployed = await print(commonOptions);
    fakeCluster({ deployed, userId: 1234 });
    const manifests = await print(commonOptions);
    expect(readPins(manifests).settings.map(({ userId }) => userId)).toEqual([1234, 65_532]);
    expect(getTemplate(manifests).metadata.annotations).not.toEqual(getTemplate(deployed).metadata.annotations);
  });

  test('warns about the namespace of the service, which "keeper install" refuses', async () => {
    const line = `${bindingOption} --namespace ll --key-secret shop-keeper`;
    const stderr = expect.stringContaining('ll is the namespace of the service');
    expect(await run(line)).toMatchObject({ status: 0, stderr });
    expect(await run(line, 'install shop-keeper')).toMatchObject({ status: 2, stderr });
  });

  test('asks for a name instead of replacing another keeper in the namespace', async () => {
    fakeCluster({ deployed: await print(commonOptions) });
    const second = '--binding shop/payments --namespace keepers --key-secret other';
    expect(await run(second)).toMatchObject({ status: 2, stdout: '', stderr: expect.stringContaining('--name') });
    expect((await print(`${second} --name payments`)).at(-1)?.metadata.name).toBe('payments');
  });

  test.each([
    { line: '--key-secret x', message: 'no binding is given' },
    { line: `${bindingOption} --key-secret x`, message: 'needs a namespace apart' },
    { line: `${bindingOption} bank/ledger --namespace bank --key-secret x`, message: 'needs a namespace apart' },
    { line: `${bindingOption} --namespace keepers`, message: 'the keeper has no key' },
    { line: `${bindingOption} --namespace keepers --pkcs11 card --image x`, message: 'begins with pkcs11:' },
    { line: `${bindingOption} --namespace keepers --pkcs11 pkcs11:token=x`, message: 'has no pkcs11-tool' },
    { line: `${commonOptions} --name Shop`, message: 'name is not valid' },
    { line: `${commonOptions} --replicas 0`, message: 'expected a number from 1 to 10' },
  ])('refuses $line', async ({ line, message }) => {
    const { status, stderr } = await run(line);
    expect({ status, stderr }).toEqual({ status: 2, stderr: expect.stringContaining(message) });
  });
});
