/** Tests the objects and the settings with which the chart exposes the page that opens links. @module */
import { expect, test } from '@jest/globals';
import { renderChart } from './helm.ts';
import { render } from './render.ts';
import { minimalValues } from './values-sets.ts';

const origin = 'https://secrets.example.com:8444';

function renderWeb(web: object) {
  const objects = render({ ...minimalValues, web });
  const find = (wanted: string, name: string) =>
    objects.find(({ kind, metadata }) => kind === wanted && metadata.name === name);
  return {
    service: find('Service', 'letterlock-web'),
    ingress: find('Ingress', 'letterlock-web'),
    policy: JSON.stringify(find('NetworkPolicy', 'letterlock-server')),
    server: JSON.stringify(find('StatefulSet', 'letterlock-server')),
  };
}

test('exposes nothing by default', () => {
  const { service, ingress, policy, server } = renderWeb({});
  expect([service, ingress]).toEqual([undefined, undefined]);
  expect(policy + server).not.toMatch(/8080|LETTERLOCK_LISTEN_WEB/);
});

test('routes the host of the origin to the web listener, and admits only the listed sources', () => {
  const from = [{ namespaceSelector: { matchLabels: { role: 'ingress' } } }];
  const { service, ingress, policy, server } = renderWeb({
    enabled: true,
    origin,
    from,
    ingress: { tlsSecret: 'web' },
  });
  expect(service).toMatchObject({ spec: { ports: [{ name: 'web', port: 80, targetPort: 'web' }] } });
  const host = 'secrets.example.com';
  expect(ingress).toMatchObject({ spec: { tls: [{ hosts: [host], secretName: 'web' }], rules: [{ host }] } });
  expect(policy).toContain(JSON.stringify({ ports: [{ port: 8080, protocol: 'TCP' }], from }));
  expect(server).toContain(JSON.stringify({ name: 'LETTERLOCK_WEB_ORIGIN', value: origin }));
  expect(server).toContain(JSON.stringify({ name: 'LETTERLOCK_WEB_PROXIES', value: '1' }));
});

test('serves TLS itself, and ignores X-Forwarded-For, without an Ingress', () => {
  const web = { enabled: true, origin, certificateSecret: 'web-tls', ingress: { enabled: false } };
  const { service, ingress, server } = renderWeb(web);
  expect([service, ingress]).toMatchObject([{ spec: { ports: [{ port: 443 }] } }, undefined]);
  expect(server).toMatch(/LETTERLOCK_WEB_CERT_FILE.*"secretName":"web-tls"/);
  expect(server).toContain(JSON.stringify({ name: 'LETTERLOCK_WEB_PROXIES', value: '0' }));
});

test.each([
  { name: 'no origin', values: { web: { enabled: true } }, message: 'web.origin: need' },
  {
    name: "the webhook on the web listener's port",
    values: { web: { enabled: true, origin }, webhook: { port: 8080 } },
    message: 'webhook.port: got 8080',
  },
  {
    name: 'a page URL that the server would refuse',
    values: { web: { enabled: true, origin, pageUrl: 'https://static.example.com/my%20page/' } },
    message: 'pageUrl',
  },
])('refuses to turn the page on with $name', ({ values, message }) => {
  expect(renderChart(JSON.stringify({ ...minimalValues, ...values })).stderr).toContain(message);
});
