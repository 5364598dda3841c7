{{- /* What security.enabled adds, as a patch, so that edits of the plain manifests still apply. */ -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: strandline
data:
  # Commands in a pod show the node's certificate.
  client.properties: |
    {{- include "strandline.clientProperties" (list . "node.pem") | nindent 4 }}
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
          args: {{ include "strandline.serverArgs" . }}
          env:
            # A patch moves its variables to the front, and a variable sees only earlier ones.
            - name: POD_NAME
            - name: POD_NAMESPACE
            - name: DOMAIN
            - name: STRANDLINE_ADVERTISED_LISTENERS
              value: {{ include "strandline.advertised" . }}
            {{- include "strandline.securityEnv" . | nindent 12 }}
          ports:
            - {name: certificates, containerPort: 9094}
          readinessProbe:
            httpGet: {scheme: HTTPS}
          livenessProbe:
            httpGet: {scheme: HTTPS}
          volumeMounts:
            {{- include "strandline.securityMount" . | nindent 12 }}
      volumes:
        {{- include "strandline.securityVolume" . | nindent 8 }}
