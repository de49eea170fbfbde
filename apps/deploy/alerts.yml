# Alert rules for Prometheus. Name this file under rule_files, and scrape the nodes in a job called "hanse".
groups:
  - name: hanse
    rules:
      - alert: HanseFault
        expr: hanse_finding{level="fault"} == 1
        for: 10s
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }} has a fault: {{ $labels.about }}{{ with $labels.subject }} of {{ . }}{{ end }}"
          description: "{{ $labels.advice }}"
      - alert: HanseDiskFillsUp
        expr: predict_linear(hanse_disk_free_bytes[1h], 4 * 3600) < 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.node }} will be full within four hours"
          description: "Free space on that disk: a node stops when it is full."
      - alert: HanseNodeDown
        expr: up{job="hanse"} == 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "The node at {{ $labels.instance }} does not answer"
          description: "See the end of its log, and start it again."
