image: { repository: registry.example/ticketing-server }
tokens: { secretName: tokens }
cluster:
  id: "010000000000000000000000000000000000000000000000000000000000000000"
  fingerprint: "1111111111111111111111111111111111111111111111111111111111111111"
tls:
  clients: { secretName: certificate }
  peers: { secretName: certificate }
settings: { TICKETING_THREADS: null }
resources: null
spread: { machines: ignored, zones: ignored }
disruptionBudget: { enabled: false }
networkPolicy: { enabled: false }
podSecurityContext: { runAsUser: null, runAsGroup: null, fsGroup: null }
