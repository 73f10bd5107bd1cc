{{- $name := include "sekali.name" . }}
{{- $running := dig "spec" "replicas" .Values.nodes (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- if and (ne (int $running) 0) (ne (int $running) (int .Values.nodes)) }}
{{- fail (printf "nodes is %d, but this cluster was founded with %d; the chart cannot resize it" (int .Values.nodes) (int $running)) }}
{{- end }}
{{- $own := dict
  "sekali.cluster.nodes" (include "sekali.nodes" .)
  "advertised.listeners" (printf "PLAINTEXT://$(POD_NAME).%s:9092" (include "sekali.domain" .)) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "sekali.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.nodes }}
  # A node waits for the others, so they start together. Updates still go one pod at a time.
  podManagementPolicy: Parallel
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
      # A service named sekali would set SEKALI_PORT and others, which the daemon reads as settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # A stop hands over the node's leaderships first, for 30 s at most.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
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
      {{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
      {{- with index $.Values $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      containers:
        - name: sekali
          image: {{ printf "%s:%s" .Values.image.repository .Values.image.tag | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - serve
            - --config=/etc/sekali/server.properties
            {{- range $setting, $value := mergeOverwrite $own .Values.settings }}
            - {{ printf "--set=%s=%s" $setting (include "sekali.value" $value) | quote }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: SEKALI_CLUSTER_SECRET
              valueFrom:
                secretKeyRef:
                  name: {{ .Values.clusterSecret.existingSecret | default $name | quote }}
                  key: {{ .Values.clusterSecret.key | quote }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: admin, containerPort: 9644}
            - {name: peer, containerPort: 9192}
            - {name: etcd, containerPort: 9193}
          # The admin port opens once the node has a majority. It may wait an hour for one.
          startupProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready means that the node's replicas are in sync, so an eviction never takes a second copy. An update
          # waits only for the pods that it has replaced: begin one only while `sekali cluster status` says healthy.
          readinessProbe:
            httpGet: {path: "/readyz?in-sync", port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/sekali}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      {{- with .Values.extraVolumes }}
      volumes: {{- toYaml . | nindent 8 }}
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
