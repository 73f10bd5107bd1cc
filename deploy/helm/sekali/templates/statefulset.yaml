{{- $name := include "sekali.name" . }}
{{- $secured := include "sekali.secured" . }}
{{- include "sekali.guardNodes" . }}
{{- include "sekali.guardSize" . }}
{{- if not .Values.removeSecurity }}{{ include "sekali.guardSecurity" . }}{{ end }}
{{- if and .Release.IsUpgrade (not .Values.skipUpgradeCheck) }}
  {{- include "sekali.guardReady" . }}
  {{- include "sekali.guardSecrets" . }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "sekali.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.nodes }}
  # A node waits for the others, so they start together.
  podManagementPolicy: Parallel
  {{- with .Values.updateStrategy }}
  updateStrategy: {{ toJson . }}
  {{- end }}
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "sekali.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "sekali.labels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "sekali.pod" . | nindent 6 }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      # A stop hands over the node's leaderships first, for 30 s at most.
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          {{- $apart := dict "topologyKey" .Values.antiAffinity.topologyKey
            "labelSelector" (dict "matchLabels" (include "sekali.selector" . | fromYaml)) }}
          {{- if .Values.antiAffinity.required }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- toYaml (list $apart) | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- toYaml $apart | nindent 16 }}
          {{- end }}
      containers:
        - name: sekali
          {{- include "sekali.container" . | nindent 10 }}
          args: {{- include "sekali.serve" . | nindent 12 }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: SEKALI_CLUSTER_SECRET
              valueFrom:
                secretKeyRef:
                  name: {{ .Values.clusterSecret.existingSecret | default $name | quote }}
                  key: {{ .Values.clusterSecret.key | quote }}
            {{- if $secured }}
            - {name: SEKALI_COMMAND_CONFIG, value: /etc/sekali/client/client.properties}
            {{- end }}
            {{- range $i, $address := (.Values.external).addresses }}
            - {name: EXTERNAL_{{ $name }}-{{ $i }}, value: {{ quote $address }}}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: admin, containerPort: 9644}
            - {name: peer, containerPort: 9192}
            - {name: etcd, containerPort: 9193}
            {{- if (.Values.external).addresses }}
            - {name: external, containerPort: 9094}
            {{- end }}
            {{- if (.Values.http).enabled }}
            - {name: http, containerPort: 8080}
            {{- end }}
          # A pod has started once its node has a majority, which the upgrade check relies on. It may wait an hour for one.
          startupProbe:
            httpGet: {path: "/healthz?joined", port: admin}
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready means that the node's replicas are in sync, so an eviction never takes a second copy.
          readinessProbe:
            httpGet: {path: "/readyz?in-sync", port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/sekali}
            {{- if $secured }}
            - {name: sekali-client, mountPath: /etc/sekali/client, readOnly: true}
            {{- end }}
            {{- if (.Values.tls).existingSecret }}
            - {name: sekali-keystore, mountPath: /etc/sekali/keystore, readOnly: true}
            {{- end }}
            {{- if (.Values.tiering).url }}
            - {name: sekali-tier, mountPath: /etc/sekali/tier, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      {{- if or $secured (.Values.tiering).url .Values.extraVolumes }}
      volumes:
        {{- if $secured }}{{ include "sekali.clientVolume" . | nindent 8 }}{{ end }}
        {{- with (.Values.tls).existingSecret }}
        - name: sekali-keystore
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
            items: [{key: {{ $.Values.tls.key | default "tls-combined.pem" | quote }}, path: node.pem}]
        {{- end }}
        {{- if (.Values.tiering).url }}{{ include "sekali.tierVolume" .Values.tiering | nindent 8 }}{{ end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size | quote }}
