# Two nodes whose only service is PostgreSQL. The Secret holdfast-stores has the file postgresql.password.
image:
  repository: registry.example.org/holdfast
tlsSecret: holdfast-tls
existingSecret: holdfast-stores
roles:
  front: {replicas: 0}
  worker: {replicas: 0}
  both: {replicas: 2}
# Each node keeps a search index of all mail here.
persistence:
  size: 20Gi
config:
  compatibility_level: 4
  domains: [example.org]
  server:
    name: mail.example.org
  engine:
    kind: postgresql
  postgresql:
    connection: postgresql://holdfast@postgresql-rw.stores.svc/holdfast?sslmode=require
    password_file: /etc/holdfast/postgresql.password
    # Requires a synchronous standby: in CloudNativePG, postgresql.synchronous with three instances. Without this
    # setting, every switchover, such as for a node drain, renews every UIDVALIDITY.
    replication: synchronous
  content:
    store: postgresql
    inline_max: 0
