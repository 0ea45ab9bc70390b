{{- $host := (urlParse .Values.url).hostname | required "`url` is required, such as https://data.example.org" }}
{{- $service := printf "%s.%s" .Release.Name .Release.Namespace }}
{{- $env := dict
  "SOUVERAIN_STATE" "env:STATE_URL"
  "SOUVERAIN_BLOCKS" (required "`blocks` is required, such as s3://bucket/prefix" .Values.blocks)
  "SOUVERAIN_ANNOUNCE" .Values.url
  "SOUVERAIN_HOSTS" (printf "%s,%s,%s,%s.svc,%s.svc.cluster.local" $host .Release.Name $service $service $service)
  "SOUVERAIN_CACHE_DIR" "/cache"
  "SOUVERAIN_CACHE_SIZE" .Values.cacheSize
  "TMPDIR" "/tmp"
}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "souverain.labels" . }}
spec:
  replicas: {{ .Values.replicas }}
  # An old server stops only after a new one has been ready for a while.
  minReadySeconds: 10
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {{ include "souverain.labels" . }}
  template:
    metadata:
      labels: {{ include "souverain.labels" . }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      # The variables of a Service with the name souverain-… would look like options.
      enableServiceLinks: false
      serviceAccountName: {{ quote .Values.serviceAccountName }}
      automountServiceAccountToken: false
      # The pause container then reaps the orphans of jobs.
      shareProcessNamespace: true
      # After preStop, a server needs up to 20 seconds to hand its work over.
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "souverain.labels" . }}
      containers:
        - name: souverain
          image: "{{ required "`image.repository` is required" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          args: [serve, --listen, "0.0.0.0:8480"]
          # Unlike arguments, variables also reach the commands of `kubectl exec`.
          env:
            {{- range $name, $value := mergeOverwrite $env .Values.env }}
            - {name: {{ quote $name }}, value: {{ quote $value }}}
            {{- end }}
          envFrom:
            - secretRef: {name: {{ quote .Values.secretName }}}
          ports:
            - {name: http, containerPort: 8480}
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            failureThreshold: 150
          # A server that has lost its leases starts anew by itself, and does not listen for a moment.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            # Gives balancers time to drop the pod.
            preStop:
              sleep: {seconds: 5}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: cache, mountPath: /cache}
            - {name: tmp, mountPath: /tmp}
            {{- range .Values.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: cache, emptyDir: {{ toJson .Values.cacheVolume }}}
        - {name: tmp, emptyDir: {{ toJson .Values.tmpVolume }}}
        {{- range .Values.volumes }}
        - {{ toJson . }}
        {{- end }}
