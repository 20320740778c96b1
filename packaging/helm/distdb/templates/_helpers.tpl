{{/* The labels that select all pods of this cluster. */}}
{{- define "distdb.labels" -}}
app.kubernetes.io/name: distdb
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The metadata of an object. Takes the root context and the suffix of the name. */}}
{{- define "distdb.metadata" -}}
{{- $root := index . 0 -}}
name: {{ print $root.Release.Name (index . 1) | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "distdb.labels" $root | nindent 2 }}
{{- end }}

{{/* The bucket or folder of this cluster's backups; empty if there are none. Clusters that share one would delete each other's. */}}
{{- define "distdb.backupLocation" -}}
{{- with .Values.backup.claimName | empty | ternary .Values.backup.s3.url "/var/backups/distdb" -}}
{{ trimSuffix "/" . }}/{{ $.Release.Namespace }}/{{ $.Release.Name }}
{{- end }}
{{- end }}

{{/* Rejects what the schema cannot explain. */}}
{{- define "distdb.validate" -}}
{{- $backup := .Values.backup -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,46}$" .Release.Name) -}}
{{- fail "Services and pods are named after the release. Use up to 47 letters, digits and hyphens, beginning with a letter." -}}
{{- end -}}
{{- if not (or .Values.tls.secretName .Values.tls.allowHttp) -}}
{{- fail "Without TLS, tokens and data cross the network unencrypted. Set tls.secretName; or, if you trust it, tls.allowHttp=true." -}}
{{- end -}}
{{- if and $backup.claimName $backup.s3.url -}}
{{- fail "Set either backup.claimName or backup.s3.url." -}}
{{- end -}}
{{- if and $backup.archive (not (include "distdb.backupLocation" .)) -}}
{{- fail "backup.archive needs backup.claimName or backup.s3.url." -}}
{{- end -}}
{{- end }}
