# Adds the schema registry to compose.yaml, at localhost:8081, 8082 and 8083. In this folder:
#   echo 'COMPOSE_FILE=${COMPOSE_FILE:-compose.yaml}:compose.schemas.yaml' >> .env
#   docker compose up --wait
# With compose.secure.yaml, put SCHEMA_REGISTRY_SCHEME=https into .env.

x-settings: &settings
  STRANDLINE_SCHEMA_REGISTRY_LISTENERS: ${SCHEMA_REGISTRY_SCHEME:-http}://:8081

services:
  broker1:
    environment: *settings
    ports: ["127.0.0.1:8081:8081"]

  broker2:
    environment: *settings
    ports: ["127.0.0.1:8082:8081"]

  broker3:
    environment: *settings
    ports: ["127.0.0.1:8083:8081"]
