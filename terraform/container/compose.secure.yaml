# Adds TLS, logins and ACLs to compose.yaml. docs/deploy.md has the steps.
# The ports for clients stay, and take SCRAM users.

x-broker: &broker
  command: [server, --config, /run/secrets/strandline/server.properties, --config, /etc/strandline/server.properties]

x-settings: &settings
  STRANDLINE_LISTENERS: CLIENT://:19092,HOST://:9092,INTERNAL://:9094,CONTROLLER://:9093
  STRANDLINE_LISTENER_SECURITY_PROTOCOL_MAP: CLIENT:SASL_SSL,HOST:SASL_SSL,INTERNAL:SSL,CONTROLLER:SSL
  STRANDLINE_ADMIN_LISTENERS: https://:9644
  # For the health check and `docker compose exec broker1 strandline ...`.
  STRANDLINE_SUPER_USERS: User:admin;User:CN=admin;User:CN=strandline-node
  STRANDLINE_COMMAND_CONFIG: /etc/strandline/client.properties
  STRANDLINE_BOOTSTRAP: broker1:9094,broker2:9094,broker3:9094

services:
  # Whoever reads the bucket bypasses the ACLs.
  minio:
    environment:
      MINIO_ROOT_PASSWORD: ${MINIO_ROOT_PASSWORD:?put a password of your own into .env, as docs/deploy.md shows}
    ports: !reset []

  broker1:
    <<: *broker
    environment:
      <<: *settings
      STRANDLINE_ADVERTISED_LISTENERS: CLIENT://broker1:19092,HOST://127.0.0.1:9092,INTERNAL://broker1:9094
    volumes:
      - ./security/node-1:/run/secrets/strandline:ro
      - ./client.properties:/etc/strandline/client.properties:ro

  broker2:
    <<: *broker
    environment:
      <<: *settings
      STRANDLINE_ADVERTISED_LISTENERS: CLIENT://broker2:19092,HOST://127.0.0.1:9094,INTERNAL://broker2:9094
    volumes:
      - ./security/node-2:/run/secrets/strandline:ro
      - ./client.properties:/etc/strandline/client.properties:ro

  broker3:
    <<: *broker
    environment:
      <<: *settings
      STRANDLINE_ADVERTISED_LISTENERS: CLIENT://broker3:19092,HOST://127.0.0.1:9096,INTERNAL://broker3:9094
    volumes:
      - ./security/node-3:/run/secrets/strandline:ro
      - ./client.properties:/etc/strandline/client.properties:ro

  # For a trial, the writer logs in as node 1. docs/tables.md gives it a user of its own.
  table:
    environment: *settings
    volumes:
      - ./security/node-1:/run/secrets/strandline:ro
      - ./client.properties:/etc/strandline/client.properties:ro
