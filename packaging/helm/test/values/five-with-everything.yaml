replicas: 5
image:
  repository: registry.example:5000/ticketing-server
  digest: sha256:2222222222222222222222222222222222222222222222222222222222222222
imagePullSecrets: [{ name: registry }]
cluster:
  id: "010000000000000000000000000000000000000000000000000000000000000000"
  fingerprint: "1111111111111111111111111111111111111111111111111111111111111111"
tokens:
  secretName: tokens
  clientKey: clients
  peerKey: peers
  operatorSecretName: for-operators
  operatorKey: operators
rights: { secretName: applications, key: rights.txt }
tls:
  clients:
    secretName: for-clients
    issuerRef: { name: ours }
  peers:
    issuerRef: { name: ours, kind: ClusterIssuer, group: cert-manager.io }
    caConfigMapName: authorities
settings: { TICKETING_MAX_KEYS: 4000000, TICKETING_LOG: "info,ticketing_server::net=debug" }
storage: { size: 2Gi, className: fast }
nameCacheSeconds: 60
clusterDomain: cluster.example
ipFamily: IPv6
spread: { machines: preferred, zones: required }
networkPolicy:
  httpFrom: [{ namespaceSelector: {} }]
serviceMonitor: { enabled: true, labels: { release: prometheus } }
podAnnotations: { team: shop }
podLabels: { tier: locks }
nodeAffinity:
  requiredDuringSchedulingIgnoredDuringExecution:
    nodeSelectorTerms:
      - matchExpressions: [{ key: spot, operator: DoesNotExist }]
nodeSelector: { kubernetes.io/arch: amd64 }
priorityClassName: important
tolerations: [{ key: locks, operator: Exists }]
fullnameOverride: locks
