{{- /* Asks cert-manager for the certificate that MySQL clients see. The nodes verify each other's names in it too. */ -}}
{{- with .Values.tls.issuerRef }}
{{- $name := include "phxsql.name" $ }}
{{- $namespace := $.Release.Namespace }}
{{- $suffix := print $namespace ".svc." $.Values.clusterDomain }}
{{- $addresses := list }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "phxsql.metadata" (list $ "") | nindent 2 }}
spec:
  secretName: {{ include "phxsql.tlsSecret" $ }}
  issuerRef: {{ toJson . }}
  commonName: {{ $name }}-rw
  privateKey: { algorithm: ECDSA, size: 256, encoding: PKCS8 }
  usages: [server auth, digital signature]
  dnsNames:
    {{- range list "rw" "ro" "split" }}
    - {{ $name }}-{{ . }}
    - {{ $name }}-{{ . }}.{{ $namespace }}
    - {{ $name }}-{{ . }}.{{ $namespace }}.svc
    - {{ $name }}-{{ . }}.{{ $suffix }}
    {{- end }}
    {{- range until 5 }}
    - {{ $name }}-{{ . }}.{{ $name }}-nodes.{{ $suffix }}
    {{- end }}
    {{- range $.Values.tls.extraNames }}
    {{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}
    - {{ quote . }}
    {{- end }}
    {{- end }}
  {{- with $addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
{{- end }}
