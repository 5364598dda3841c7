# Rendered from terraform/helm by `make manifests`. See docs/kubernetes.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: strandline
data:
  # Commands in a pod show the node's certificate.
  client.properties: |
    bootstrap.servers=localhost:9094
    security.protocol=SSL
    ssl.keystore.location=/run/secrets/strandline/node.pem
    ssl.truststore.location=/run/secrets/strandline/ca.pem
---
apiVersion: v1
kind: Service
metadata:
  name: strandline
spec:
  ports:
    - {name: certificates, port: 9094}
---
apiVersion: v1
kind: Service
metadata:
  name: strandline-bootstrap
spec:
  ports:
    - {name: certificates, port: 9094}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: strandline
spec:
  template:
    metadata:
      annotations:
        prometheus.io/scheme: https
        # A scrape needs a certificate. docs/kubernetes.md has a job with one.
        prometheus.io/scrape: "false"
    spec:
      containers:
        - name: strandline
          # The Secret holds one node's files. The variables replace its id and names.
          args: [server, --config, /run/secrets/strandline/server.properties, --config, /etc/strandline/server.properties]
          env:
            # A patch moves its variables to the front, and a variable sees only earlier ones.
            - name: POD_NAME
            - name: POD_NAMESPACE
            - name: DOMAIN
            - name: STRANDLINE_ADVERTISED_LISTENERS
              value: CLIENT://$(POD_NAME).$(DOMAIN):9092,INTERNAL://$(POD_NAME).$(DOMAIN):9094
            - name: STRANDLINE_LISTENERS
              value: CLIENT://:9092,INTERNAL://:9094,CONTROLLER://:9093
            - name: STRANDLINE_ADMIN_LISTENERS
              value: https://:9644
            - name: STRANDLINE_SUPER_USERS
              value: "User:admin;User:CN=admin;User:CN=strandline-node"
            - name: STRANDLINE_COMMAND_CONFIG
              value: /etc/strandline/client.properties
          ports:
            - {name: certificates, containerPort: 9094}
          readinessProbe:
            httpGet: {scheme: HTTPS}
          livenessProbe:
            httpGet: {scheme: HTTPS}
          volumeMounts:
            - {name: security, mountPath: /run/secrets/strandline, readOnly: true}
      volumes:
        - name: security
          secret: {secretName: strandline-security, defaultMode: 0440}
