# The service has no key for this secret. Any one of the keepers can pass the key to a new pod.
apiVersion: letterlock.dev/v1alpha1
kind: SecretBinding
metadata:
  name: orders-own
  namespace: shop
spec:
  keyHeldBy: Pod
  keepers:
    - { name: shop-keeper, thumbprint: KEEPER_ID }
  workload:
    serviceAccountNames: [orders]
    podSelector: { matchLabels: { keys: own } }
  secrets:
    - name: db
      keys: [username, password]
      files:
        - { path: db/password, key: password, perms: '0440' }
  writers:
    identities:
      - { name: me, thumbprint: WRITER_ID, secrets: [db] }
