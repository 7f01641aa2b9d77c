replicas: 1
image: { repository: registry.example/ticketing-server }
tokens: { secretName: tokens }
