{{- if not .Values.skipUpgradeCheck }}
{{- $name := include "sekali.name" . }}
{{- /* Settings may read the files of extra volumes. A claim stays out, since it may be attached to a node's machine. */}}
{{- $volumes := list }}
{{- $mounts := list }}
{{- range $volume := .Values.extraVolumes }}
  {{- if not $volume.persistentVolumeClaim }}
    {{- $volumes = append $volumes $volume }}
    {{- range $.Values.extraVolumeMounts }}{{ if eq .name $volume.name }}{{ $mounts = append $mounts . }}{{ end }}{{ end }}
  {{- end }}
{{- end }}
# Tries the new image with the new settings before an upgrade changes anything. An update whose first pod cannot start
# stays stuck, and from Kubernetes 1.37 it then also replaces every other pod that is unready for a moment.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-trial
  labels: {{- include "sekali.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  # A pod whose image cannot be pulled never fails by itself. Helm waits five minutes by default.
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      # Not the nodes' labels, which would put this pod behind their Services and into their budget.
      labels:
        app.kubernetes.io/name: sekali-trial
        app.kubernetes.io/instance: {{ quote .Release.Name }}
        # The proxy of a service mesh would keep the job from ending.
        sidecar.istio.io/inject: "false"
      annotations:
        linkerd.io/inject: disabled
    spec:
      {{- include "sekali.pod" . | nindent 6 }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      restartPolicy: Never
      containers:
        - name: trial
          {{- include "sekali.container" . | nindent 10 }}
          args:
            {{- include "sekali.serve" . | nindent 12 }}
            - --print-config
          env:
            - {name: POD_NAME, value: {{ $name }}-0}
            {{- with (.Values.external).addresses }}
            - {name: EXTERNAL_{{ $name }}-0, value: {{ first . | quote }}}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: 500m, memory: 256Mi}
          volumeMounts: {{ toJson $mounts }}
      volumes: {{ toJson $volumes }}
{{- end }}
