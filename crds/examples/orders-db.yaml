# A database password for all pods of a Deployment. An in-cluster pipeline and an external key may write it.
apiVersion: letterlock.dev/v1alpha1
kind: SecretBinding
metadata:
  name: orders-db
  namespace: shop
spec:
  workload:
    serviceAccountNames: [orders]
    podSelector:
      matchLabels: { app: orders }
  keyHeldBy: Service
  secrets:
    - name: db
      keys: [username, password]
      maxBytes: 16384
      opens: Unlimited
      files:
        - { path: db/password, key: password, perms: '0440' }
        - { path: db/url, template: 'postgres://<< .username | urlencode >>:<< .password | urlencode >>@db/orders' }
  writers:
    serviceAccounts:
      - { namespace: ci, name: deployer, secrets: [db], factor: Sidecar }
    identities:
      - name: release-bot
        thumbprint: NzbLsXh8uDCcd-6MNwXF4W_7noWXFZAfHkxZsRGC9Xs
        secrets: ['*']
        notAfter: '2037-01-01T00:00:00Z'
  delivery:
    mountPath: /run/letterlock
    containers: []
    onMissing: Wait
    waitTimeout: 4m
    onUpdate: { action: HTTP, port: 8080, path: /reload }
  deletionPolicy: Retain
  readyWhen: Accepted
