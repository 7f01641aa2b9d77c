apiVersion: v2
name: ticketing
description: Fair locks with leases and fencing tokens, from a single server or a cluster
type: application
version: "0.5.0"
appVersion: "0.5.0"
# From this version on, each pod of a StatefulSet has its ordinal in a label.
kubeVersion: ">=1.28.0-0"
home: "https://ticketing.example/ticketing"
keywords: [lock, lease, fencing]
annotations:
  handbook: "https://ticketing.example/ticketing/blob/main/docs/src/kubernetes.md"
  licenses: MIT OR Apache-2.0
