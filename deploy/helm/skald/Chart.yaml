apiVersion: v2
name: skald
description: A log aggregation cluster that speaks Loki's language, with a storage engine of its own.
type: application
version: 0.6.1
appVersion: 0.6.1
kubeVersion: ">=1.27.0-0"
keywords: [logs, loki, observability]
