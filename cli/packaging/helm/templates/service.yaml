apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "souverain.labels" . }}
spec:
  selector: {{ include "souverain.labels" . }}
  ports:
    - {name: http, port: 8480, targetPort: http}
