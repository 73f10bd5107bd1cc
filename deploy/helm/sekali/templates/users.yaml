{{- $name := print (include "sekali.name" .) "-users" }}
{{- $users := (.Values.auth).users | default dict }}
{{- $before := list }}
{{- if (.Values.auth).existingSecret }}
  {{- $before = lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "users" "[]" | fromJsonArray }}
{{- end }}
{{- if or $users $before }}
{{- $secret := required "auth.users needs auth.existingSecret, with a password for each user" $.Values.auth.existingSecret }}
{{- $commands := list (list "cluster" "status" "--wait=10m") }}
{{- range $user := without $before (include "sekali.admin" $) }}
  {{- if not (hasKey $users $user) }}
    {{- /* The password goes first, so that the user never logs in without a DENY. */}}
    {{- $commands = append $commands (list "user" "delete" "--if-exists" $user) }}
    {{- $commands = append $commands (list "acl" "delete" (print "--principal=User:" $user) "--execute") }}
  {{- end }}
{{- end }}
{{- range $user, $acls := $users }}
  {{- if eq $user (include "sekali.admin" $) }}
    {{- fail (printf "auth.users has %s, who is auth.admin and may do everything" $user) }}
  {{- end }}
  {{- /* ACLs come first, so that a new user never logs in ahead of a DENY. */}}
  {{- range $acls }}
    {{- $command := list "acl" "add" (print "--principal=User:" $user) }}
    {{- range $flag, $value := . }}{{ $command = append $command (printf "--%s=%v" $flag $value) }}{{ end }}
    {{- $commands = append $commands $command }}
  {{- end }}
  {{- $except := print "--except=" (toJson $acls) }}
  {{- $commands = append $commands (list "acl" "delete" (print "--principal=User:" $user) $except "--execute") }}
  {{- $commands = append $commands (list "user" "set" $user (print "--password-file=/etc/sekali/passwords/" $user)) }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels: {{- include "sekali.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  template:
    metadata:
      # Not the nodes' labels, which would put this pod behind their Services and into their budget.
      labels:
        app.kubernetes.io/name: sekali-users
        app.kubernetes.io/instance: {{ quote $.Release.Name }}
    spec:
      {{- include "sekali.pod" $ | nindent 6 }}
      restartPolicy: Never
      # The image has no shell, so each command is a container. All of them can be repeated.
      initContainers:
      {{- range $i, $command := $commands }}
      {{- if eq (add1 $i) (len $commands) }}
      containers:
      {{- end }}
        - name: {{ first $command }}-{{ $i }}
          {{- include "sekali.container" $ | nindent 10 }}
          args: {{ toJson $command }}
          env: [{name: SEKALI_COMMAND_CONFIG, value: /etc/sekali/client/client.properties}]
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: 500m, memory: 256Mi}
          volumeMounts:
            - {name: sekali-client, mountPath: /etc/sekali/client, readOnly: true}
            - {name: passwords, mountPath: /etc/sekali/passwords, readOnly: true}
      {{- end }}
      volumes:
        {{- include "sekali.clientVolume" $ | nindent 8 }}
        - name: passwords
          secret: {secretName: {{ quote $secret }}, defaultMode: 0440}
---
# The users that the chart has set, of whom a later job deletes those that have left the values. As a hook of a higher
# weight it changes only when the job has succeeded, and it outlives an uninstall, as the volumes do.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "sekali.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "1"
data:
  users: {{ keys $users | sortAlpha | toJson | quote }}
{{- end }}
