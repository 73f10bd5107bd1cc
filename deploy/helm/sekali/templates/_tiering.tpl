{{/* The settings that the tiering values stand for, as a JSON object. */}}
{{- define "sekali.tierSettings" -}}
{{- $all := dict }}
{{- $t := .Values.tiering | default dict }}
{{- $identity := $t.webIdentity | default dict }}
{{- if $t.url }}
  {{- if eq (empty $t.existingSecret) (empty $identity.endpoint) }}
    {{- fail "tiering needs either existingSecret or webIdentity.endpoint" }}
  {{- end }}
  {{- range $setting, $value := dict "remote.log.storage.system.enable" "true" "sekali.tier.url" $t.url
    "sekali.tier.endpoint" $t.endpoint "sekali.tier.region" $t.region
    "sekali.tier.ca.file" (and $t.caSecret "/etc/sekali/tier/ca.pem")
    "sekali.tier.credentials.file" (and $t.existingSecret "/etc/sekali/tier/credentials")
    "sekali.tier.web.identity.token.file" (and $identity.endpoint "/etc/sekali/tier/token")
    "sekali.tier.web.identity.endpoint" $identity.endpoint "sekali.tier.web.identity.role.arn" $identity.roleArn }}
    {{- if $value }}{{ $_ := set $all $setting $value }}{{ end }}
  {{- end }}
{{- end }}
{{- toJson $all }}
{{- end -}}

{{/* The volume for /etc/sekali/tier. Kubernetes renews its files, and a node reads keys and token again. */}}
{{- define "sekali.tierVolume" -}}
- name: sekali-tier
  projected:
    defaultMode: 0440
    sources:
      {{- with .existingSecret }}
      - secret:
          name: {{ quote . }}
          items: [{key: credentials, path: credentials}]
      {{- else }}
      - serviceAccountToken:
          audience: {{ .webIdentity.audience | default "sts.amazonaws.com" | quote }}
          path: token
      {{- end }}
      {{- with .caSecret }}
      - secret:
          name: {{ quote . }}
          items: [{key: ca.crt, path: ca.pem}]
      {{- end }}
{{- end -}}
