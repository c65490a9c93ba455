apiVersion: v2
name: skald
description: A Loki-compatible log store with its own storage engine.
type: application
version: 1.5.0
appVersion: 1.5.0
kubeVersion: ">=1.27.0-0"
keywords: [logs, loki, observability]
