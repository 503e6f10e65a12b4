image:
  # Required. Build the image from deploy/Containerfile and push it to your registry.
  repository: ""
  # Empty uses the chart's appVersion.
  tag: ""
  pullSecrets: []

# One StatefulSet for each role with replicas. A front node serves the protocols, a worker runs the background
# work, and `both` does both.
roles:
  front:
    replicas: 2
    resources:
      requests: {cpu: 500m, memory: 1Gi}
  worker:
    replicas: 1
    resources:
      requests: {cpu: 500m, memory: 1Gi}
  both:
    replicas: 0
    resources:
      requests: {cpu: 500m, memory: 1Gi}

# holdfast.conf. The chart adds the listeners and the certificate. It requires server.name, cassandra.contact_points
# or postgresql.connection and, while content.store is s3, s3.endpoint and s3.bucket.
config:
  log:
    format: json
  server: {}
  smtp:
    mx_checks: true
  outbound:
    enabled: true
  # Behind a resolver that strips DNSSEC records, as in an AWS VPC, no mail leaves without this. It disables DANE.
  # dns: {trust_anchor: "off"}
  engine:
    kind: cassandra
  consistency:
    data_centre: dc1
  cassandra:
    replication: dc1=3
  content:
    store: s3
    inline_max: 8 KiB
  s3: {}

# Required: a Secret of the type kubernetes.io/tls for server.name, such as one from cert-manager.
tlsSecret: ""

# Each key of this Secret becomes the file /etc/holdfast/KEY, for settings such as s3.secret_file.
existingSecret: ""
# The same, as names and contents, for a Secret that the chart creates. Helm stores them in the release.
secrets: {}

# More environment variables, such as HOLDFAST__LOG__LEVEL, in the form of a container's `env`.
env: []

# More volumes for the nodes and the schema Job, such as for a CA bundle or Lua scripts. Mount them outside /etc/holdfast.
extraVolumes: []
extraVolumeMounts: []

# The data directory of each node: its id, and the ledger of uncertain commits. It holds no mail.
persistence:
  size: 2Gi
  storageClass: ""

# A Job runs `holdfastctl schema create`, which adds the missing tables, whenever the image or the settings change.
# It never alters the replication or a table option.
createSchema: true
# A namespace with a ResourceQuota admits no pod that leaves out what the quota counts.
schemaResources:
  requests: {cpu: 100m, memory: 128Mi}
  limits: {cpu: "1", memory: 256Mi}

service:
  type: LoadBalancer
  annotations: {}
  # Local keeps the client's address, which SPF and the connection limits need.
  externalTrafficPolicy: Local

# The pods listen on `container`, because they may not bind ports below 1024. Set an entry to null to close it.
# Autoconfiguration tells mail clients the standard ports; if you change a `port`, configure the clients by hand.
listeners:
  smtp: {section: smtp, key: listen, port: 25, container: 2525}
  submission: {section: submission, key: listen, port: 587, container: 2587}
  submissions: {section: submission, key: listen_tls, port: 465, container: 2465}
  imap: {section: imap, key: listen, port: 143, container: 2143}
  imaps: {section: imap, key: listen_tls, port: 993, container: 2993}
  managesieve: {section: managesieve, key: listen, port: 4190, container: 4190}
  jmap: {section: jmap, key: listen_tls, port: 443, container: 2443}

# How long a stopping pod keeps serving, so that the load balancer can take it out first.
drainSeconds: 15

# An Ingress for JMAP and for the users' self-service page, each under a name of its own. Empty leaves it out.
ingress:
  jmapHost: ""
  selfServiceHost: ""
  className: ""
  # A certificate for both names. Empty uses tlsSecret.
  tlsSecret: ""
  # The pods speak HTTPS, and JMAP uploads are large. These annotations tell ingress-nginx so.
  annotations:
    nginx.ingress.kubernetes.io/backend-protocol: HTTPS
    nginx.ingress.kubernetes.io/proxy-body-size: "0"
  # For the Service behind the Ingress, where Traefik reads them. Traefik also needs a ServersTransport; see
  # docs/guides/deployment.md.
  serviceAnnotations:
    traefik.ingress.kubernetes.io/service.serversscheme: https

serviceMonitor:
  enabled: false
  # A Secret whose key `token` is from `holdfastctl token create prometheus read 0`.
  tokenSecret: ""
  interval: 30s
  labels: {}
  # Added to the endpoint's tlsConfig, such as `ca` for a private CA.
  tlsConfig: {}

# Empty uses the namespace's default account.
serviceAccountName: ""
podAnnotations: {}
nodeSelector: {}
tolerations: []
