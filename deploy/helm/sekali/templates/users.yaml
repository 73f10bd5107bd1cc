{{- with (.Values.auth).users }}
{{- $secret := required "auth.users needs auth.existingSecret, with a password for each user" $.Values.auth.existingSecret }}
{{- $commands := list (list "cluster" "status" "--wait=10m") }}
{{- range $user, $acls := . }}
  {{- if eq $user (include "sekali.admin" $) }}
    {{- fail (printf "auth.users has %s, who is auth.admin and may do everything" $user) }}
  {{- end }}
  {{- /* ACLs come first, so that a new user never logs in ahead of a DENY. */}}
  {{- range $acls }}
    {{- $command := list "acl" "add" (print "--principal=User:" $user) }}
    {{- range $flag, $value := . }}{{ $command = append $command (printf "--%s=%v" $flag $value) }}{{ end }}
    {{- $commands = append $commands $command }}
  {{- end }}
  {{- $commands = append $commands (list "user" "set" $user (print "--password-file=/etc/sekali/passwords/" $user)) }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "sekali.name" $ }}-users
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
{{- end }}
