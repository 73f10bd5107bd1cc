{{/* The guards compare the values with the live objects. Rendered without access to a cluster, they all pass. */}}

{{/* The number of nodes that founded the cluster; empty if there is none, or if nothing tells. */}}
{{- define "sekali.founders" -}}
{{- $name := include "sekali.name" . }}
{{- $replicas := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) | int }}
{{- $recorded := dig "data" "nodes" "" (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-founders")) }}
{{- $claims := list }}
{{- range $i := until 5 }}
  {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name $i) }}
    {{- $claims = append $claims $i }}
  {{- end }}
{{- end }}
{{- if and $recorded (or $claims $replicas) }}{{ $recorded }}
{{- else if has $replicas (list 3 5) }}{{ $replicas }}
{{- else if has 4 $claims }}5
{{- else if eq (join "," $claims) "0,1,2" }}3
{{- end }}
{{- end -}}

{{- define "sekali.guardNodes" -}}
{{- $founders := include "sekali.founders" . | int }}
{{- if and $founders (ne $founders (int .Values.nodes)) }}
  {{- fail (printf "nodes is %d, but this cluster was founded with %d; the chart cannot resize it" (int .Values.nodes) $founders) }}
{{- end }}
{{- end -}}

{{/*
An update ignores the disruption budget. It begins with the last pod and waits only for those that it has replaced, so
all but the last must be ready. A cluster in which no node has started has nothing to interrupt.
*/}}
{{- define "sekali.guardReady" -}}
{{- $serving := false }}
{{- $unready := list }}
{{- range $i := until (int .Values.nodes) }}
  {{- $name := printf "%s-%d" (include "sekali.name" $) $i }}
  {{- $pod := lookup "v1" "Pod" $.Release.Namespace $name }}
  {{- $ready := false }}
  {{- range dig "status" "conditions" list $pod }}
    {{- if and (eq .type "Ready") (eq .status "True") }}{{ $ready = not $pod.metadata.deletionTimestamp }}{{ end }}
  {{- end }}
  {{- range dig "status" "containerStatuses" list $pod }}
    {{- if and (eq .name "sekali") .started }}{{ $serving = true }}{{ end }}
  {{- end }}
  {{- if and (not $ready) (lt (add1 $i) (int $.Values.nodes)) }}{{ $unready = append $unready $name }}{{ end }}
{{- end }}
{{- if and $serving $unready }}
  {{- fail (print "not ready: " (join ", " $unready) ". An upgrade would stop another node, which can stop all writes. "
    "Wait until `sekali cluster status` says healthy. If this upgrade is the repair, add --set skipUpgradeCheck=true") }}
{{- end }}
{{- end -}}

{{/* A pod whose secret is missing never starts, and leaves the update stuck with one node down. */}}
{{- define "sekali.guardSecrets" -}}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sekali.name" .) }}
  {{- $v := .Values }}
  {{- $needed := list
    (list $v.clusterSecret.existingSecret $v.clusterSecret.key)
    (list ($v.tls).existingSecret (($v.tls).key | default "tls-combined.pem"))
    (list ($v.tls).existingSecret (include "sekali.caKey" .))
    (list ($v.auth).existingSecret (include "sekali.admin" .))
    (list (and ($v.tiering).url ($v.tiering).existingSecret) "credentials")
    (list (and ($v.tiering).url ($v.tiering).caSecret) "ca.crt") }}
  {{- range $needed }}
    {{- $secret := first . }}
    {{- $entry := last . }}
    {{- if and $secret $entry (not (lookup "v1" "Secret" $.Release.Namespace $secret | dig "data" $entry "")) }}
      {{- fail (print "the nodes need the entry " $entry " of the secret " $secret ", which is missing. "
        "If this upgrade creates it, add --set skipUpgradeCheck=true") }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end -}}

{{/*
`helm upgrade --set` without the values of the last release turns tls and auth off. A node would refuse to start without
its logins, but only after its pod has been stopped.
*/}}
{{- define "sekali.guardSecurity" -}}
{{- $has := "" }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sekali.name" .) }}
{{- range dig "spec" "template" "spec" "containers" list $live }}
  {{- if eq .name "sekali" }}{{ $has = join " " .args }}{{ end }}
{{- end }}
{{- $gets := join " " .Values.extraArgs }}
{{- range $setting, $value := include "sekali.settings" . | fromJson }}
  {{- $gets = printf "%s %s=%s" $gets $setting $value }}
{{- end }}
{{- $lost := list }}
{{- range $what, $sign := dict "ACLs" `authorizer\.class\.name=\S` "TLS" `listeners=\S*SSL://`
  "logins" `listeners=\S*SASL_|ssl\.client\.auth=required` }}
  {{- if and (regexMatch $sign $has) (not (regexMatch $sign $gets)) }}{{ $lost = append $lost $what }}{{ end }}
{{- end }}
{{- with $lost }}
  {{- fail (print "this upgrade would turn off " (join " and " .) ". Give it your values file or --reuse-values. "
    "To remove that protection on purpose, add --set removeSecurity=true") }}
{{- end }}
{{- end -}}

{{/* A quantity in bytes, since Kubernetes stores 1024Gi as 1Ti; empty for a notation that is unusual for disks. */}}
{{- define "sekali.bytes" -}}
{{- $number := regexFind "^[0-9.]+" . }}
{{- $units := dict "" 1 "M" 1e6 "G" 1e9 "T" 1e12 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- with get $units (trimPrefix $number .) }}{{ mulf $number . | int64 }}{{ end }}
{{- end -}}

{{/* Kubernetes rejects a change of a claim template too, but in mid-upgrade and without the steps. */}}
{{- define "sekali.guardSize" -}}
{{- $name := include "sekali.name" . }}
{{- $size := .Values.storage.size }}
{{- range dig "spec" "volumeClaimTemplates" list (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
  {{- $has := include "sekali.bytes" .spec.resources.requests.storage | int64 }}
  {{- $wants := include "sekali.bytes" $size | int64 }}
  {{- if and (eq .metadata.name "data") $has $wants (ne $has $wants) }}
    {{- $problem := printf "storage.size is %s, but the StatefulSet has %s. " $size .spec.resources.requests.storage }}
    {{- if lt $wants $has }}{{ fail (print $problem "A volume cannot shrink") }}{{ end }}
    {{- $kubectl := print "\n  kubectl -n " $.Release.Namespace }}
    {{- $claims := "" }}
    {{- range until (int $.Values.nodes) }}{{ $claims = printf "%s data-%s-%d" $claims $name . }}{{ end }}
    {{- fail (print $problem "Run these commands, which leave the pods running, and repeat the upgrade:"
      $kubectl " patch pvc" $claims ` -p '{"spec":{"resources":{"requests":{"storage":"` $size `"}}}}'`
      $kubectl " delete statefulset " $name " --cascade=orphan") }}
  {{- end }}
{{- end }}
{{- end -}}
