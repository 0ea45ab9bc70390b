apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "souverain.labels" . }}
spec:
  maxUnavailable: 1
  # Otherwise an outage of the database would keep nodes from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ include "souverain.labels" . }}
