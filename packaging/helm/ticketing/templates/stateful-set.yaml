{{- include "ticketing.refuse" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "ticketing.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "ticketing.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "ticketing.name" . }}
  replicas: {{ .Values.replicas }}
  # At the first start and after a crash of the majority, no node is ready until all of them run.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "ticketing.selector" . | nindent 6 }}
      ticketing-identity: {{ include "ticketing.identity" . }}
  template:
    metadata:
      labels: {{- include "ticketing.selector" . | nindent 8 }}
        ticketing-identity: {{ include "ticketing.identity" . }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      # The server refuses the TICKETING_* variables that Kubernetes creates for a Service.
      enableServiceLinks: false
      # The server writes its locks to the volume when it stops. If it is killed before that, it has crashed.
      terminationGracePeriodSeconds: 60
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with include "ticketing.placement" . }}{{ trim . | nindent 6 }}{{ end }}
      containers:
        - name: server
          {{- with .Values.image }}
          image: "{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}"
          imagePullPolicy: {{ .pullPolicy }}
          {{- end }}
          env: {{- include "ticketing.environment" . | nindent 12 }}
          ports:
            - { name: clients, containerPort: {{ include "ticketing.clientPort" . }} }
            - { name: http, containerPort: {{ include "ticketing.httpPort" . }} }
            {{- if include "ticketing.isCluster" . }}
            - { name: peers, containerPort: {{ include "ticketing.peerPort" . }} }
            {{- end }}
          # The server reads the locks of its predecessor before it answers. A slow disk gets five minutes.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          # It does not depend on other nodes. A process that hangs loses its locks when it is ended, so it gets a minute.
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
            # Such a process hardly reacts to SIGTERM, so the pod's grace period would only add another minute.
            terminationGracePeriodSeconds: 10
          # Updates and drains wait for it. Clients do not.
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            {{- if include "ticketing.isCluster" . }}
            # Unlike minReadySeconds, this also delays a drain.
            initialDelaySeconds: {{ int .Values.nameCacheSeconds }}
            {{- end }}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          {{- with .Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            # The whole directory: Kubernetes never renews a file that is mounted with subPath.
            - { name: secrets, mountPath: /run/secrets/ticketing, readOnly: true }
            {{- if (.Values.rights).secretName }}
            - { name: rights, mountPath: /run/secrets/ticketing-rights, readOnly: true }
            {{- end }}
            - { name: socket, mountPath: /run/ticketing }
            - { name: state, mountPath: /var/lib/ticketing }
      volumes:
        - name: secrets
          projected:
            # 0440. Versions of YAML disagree about octal numbers.
            defaultMode: 288
            sources: {{- include "ticketing.secretFiles" . | nindent 14 }}
        {{- with (.Values.rights).secretName }}
        # All keys, so that a new application's token file needs no restart. In `secrets`, a key could hide another file.
        - name: rights
          projected:
            defaultMode: 288
            sources:
              - secret: { name: {{ quote . }} }
        {{- end }}
        - name: socket
          emptyDir: { medium: Memory, sizeLimit: 1Mi }
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
