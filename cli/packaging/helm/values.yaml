image:
  # Required. Build the image from the Containerfile of a release.
  repository: ""
  # The default is the version of the chart.
  tag: ""
  # Such as [{name: registry}].
  pullSecrets: []

# Required: s3://BUCKET/PREFIX.
blocks: ""
# Required: the address at which tenants reach the Service, such as https://data.example.org. Tickets contain it.
url: ""
# An existing Secret. Each key becomes a variable: STATE_URL, SOUVERAIN_STATE_SECRET, AWS_…, and those that plans name.
secretName: souverain
# Further variables that are not secret, such as {AWS_REGION: eu-west-3}.
env: {}

replicas: 3
resources:
  requests: {cpu: 250m, memory: 512Mi}

# Room for the homes that are not in use.
cacheSize: 1GiB
# Kubernetes evicts a pod that exceeds one of these limits. The cache also has the homes in use, and keys in clear:
# `medium: Memory` keeps them off the disk of the node.
cacheVolume: {sizeLimit: 4Gi}
tmpVolume: {sizeLimit: 2Gi}

# Further volumes, such as the uploads of the application.
volumes: []
volumeMounts: []

serviceAccountName: default
podAnnotations: {}
nodeSelector: {}
tolerations: []
