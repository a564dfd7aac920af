# The budget names the voters' pods and counts them itself, so a bare `kubectl scale` cannot loosen it.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "phxsql.metadata" (list . "") | nindent 2 }}
spec:
  minAvailable: {{ sub .Values.size 1 }}
  selector:
    matchLabels:
      {{- include "phxsql.nodeLabels" . | nindent 6 }}
    matchExpressions:
      - key: statefulset.kubernetes.io/pod-name
        operator: In
        values:
          {{- range until (int .Values.size) }}
          - {{ include "phxsql.name" $ }}-{{ . }}
          {{- end }}
