apiVersion: v2
name: naru
description: A Kafka-compatible event-streaming platform
version: 0.1.0
appVersion: 0.1.0
# The node id is the label apps.kubernetes.io/pod-index.
kubeVersion: '>=1.28.0-0'
