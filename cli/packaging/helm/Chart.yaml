apiVersion: v2
name: souverain
description: Servers of Souverain with their state in PostgreSQL, and their blocks in a bucket
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.30.0-0"
