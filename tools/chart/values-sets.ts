/** The sets of values that the chart's tests render: minimal, durable, and with every feature enabled. @module */

/** Returns a placeholder in PEM format. The chart never parses its content. */
const certificate = (letter: string): string =>
  `-----BEGIN CERTIFICATE-----\n${letter.repeat(8)}\n-----END CERTIFICATE-----\n`;

/** The minimum values that the chart requires. */
export const minimalValues = { init: { certificates: [certificate('A'), certificate('B')] } } as const;

/** The minimum values of an unsealer. */
export const unsealer = {
  enabled: true,
  image: `registry.example/team/letterlock-server@sha256:${'d'.repeat(64)}`,
  releaseKeys: [`${'R'.repeat(42)}A`],
} as const;

const durable = {
  mode: 'durable',
  init: { certificates: [certificate('A'), certificate('B'), certificate('C')], threshold: 2 },
  attest: { images: [`sha256:${'c'.repeat(64)}`] },
  metrics: { serviceMonitor: { enabled: true } },
} as const;

const everything = {
  ...durable,
  replicas: 5,
  threads: 2,
  maxAgents: 5000,
  etcd: {
    mode: 'external',
    endpoints: ['https://etcd-0.etcd:2379', 'https://etcd-1.etcd:2379'],
    tls: { secretName: 'etcd-client' },
    quotaBytes: 8_589_934_592,
  },
  image: { registry: 'registry.example/team', digest: `sha256:${'a'.repeat(64)}`, pullPolicy: 'Always' },
  agent: {
    image: { registry: 'registry.example/team', tag: '2' },
    formerImages: ['registry.example/team/letterlock-agent:1'],
    formerDigests: [`sha256:${'b'.repeat(64)}`],
    checkSourceAddress: false,
    imagePullSecrets: [{ name: 'agent-pull' }],
  },
  imagePullSecrets: [{ name: 'pull' }],
  pinnedInstanceKey: `${'A'.repeat(42)}A`,
  peerUnseal: 'off',
  ca: { trustDomain: 'prod.example', leafTTL: '30m', authorityTTL: '720h', renewBefore: '168h', overlap: '90m' },
  attest: { images: [`sha256:${'c'.repeat(64)}`] },
  webhook: {
    name: 'zz-letterlock-injector',
    failurePolicy: 'Ignore',
    timeoutSeconds: 10,
    namespaceSelector: { matchLabels: { team: 'a' } },
    annotations: { 'example.com/note': 'x' },
    certificateSecret: 'webhook-certificate',
  },
  restarts: { evict: true },
  publisher: { enabled: true, namespaces: ['shop', 'web'], restoreEvery: '5m' },
  unsealer: {
    ...unsealer,
    minRelease: 4,
    keySource: 'awsKms',
    serviceAccountAnnotations: { 'eks.amazonaws.com/role-arn': 'arn:aws:iam::111122223333:role/unsealer' },
    egress: [{ ports: [{ port: 443, protocol: 'TCP' }] }],
  },
  networkPolicy: {
    extraIngress: [{ from: [{ podSelector: {} }] }],
    egress: [{ ports: [{ port: 443, protocol: 'TCP' }] }],
  },
  metrics: { serviceMonitor: { enabled: true, interval: '15s', labels: { release: 'prometheus' } } },
  prometheusRule: { enabled: true, labels: { release: 'prometheus' } },
  serviceAccount: { name: 'letterlock-server', annotations: { 'example.com/role': 'x' } },
  service: { type: 'LoadBalancer', annotations: { 'example.com/internal': 'true' } },
  publicOrigins: ['https://secrets.example.com:8443', 'https://secrets.example.com'],
  logLevel: 'debug',
  web: {
    enabled: true,
    origin: 'https://links.example.com',
    pageUrl: 'https://static.example.com/letterlock/',
    proxies: 2,
    from: [{ namespaceSelector: { matchLabels: { role: 'ingress' } } }],
    ingress: { className: 'traefik', tlsSecret: 'links-tls', annotations: { 'example.com/note': 'x' } },
  },
  affinity: { podAntiAffinity: {} },
  topologySpreadConstraints: [{ maxSkew: 1, topologyKey: 'zone', whenUnsatisfiable: 'DoNotSchedule' }],
  nodeSelector: { 'kubernetes.io/arch': 'amd64' },
  tolerations: [{ key: 'dedicated', operator: 'Exists' }],
  priorityClassName: 'system-cluster-critical',
  podLabels: { team: 'a' },
  podAnnotations: { 'example.com/scrape': 'true' },
  livenessProbe: { periodSeconds: 20 },
  readinessProbe: { timeoutSeconds: 2 },
  startupProbe: { httpGet: { path: '/livez', port: 'health' }, failureThreshold: 30 },
  audit: {
    sinks: ['stdout', 'file:/audit/letterlock.jsonl', 'https://collector.example/audit'],
    collector: { caFile: '/audit/ca.crt', minimumTls: '1.2' },
  },
  extraArgs: ['--quotas-live-wraps-per-identity=1000'],
  extraEnv: [{ name: 'TZ', value: 'UTC' }],
  extraVolumes: [{ name: 'audit', emptyDir: {} }],
  extraVolumeMounts: [{ name: 'audit', mountPath: '/audit' }],
  extraObjects: [
    { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'extra', namespace: '{{ .Release.Namespace }}' } },
  ],
} as const;

/** The sets of values, by their name in the golden file. */
export const valuesSets: Readonly<Record<string, object>> = { transient: minimalValues, durable, everything };
