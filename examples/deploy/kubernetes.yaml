# SPDX-License-Identifier: MIT
#
# Workers in Kubernetes. The DSN is a secret: kubectl create secret generic jobqueue --from-literal=dsn=redis://...
apiVersion: apps/v1
kind: Deployment
metadata:
  name: jobqueue-worker
spec:
  replicas: 2
  selector:
    matchLabels: {app: jobqueue-worker}
  template:
    metadata:
      labels: {app: jobqueue-worker}
    spec:
      # drain + timeout-grace plus a margin for the store. After this time the pod is killed.
      terminationGracePeriodSeconds: 75
      containers:
        - name: worker
          image: jobqueue-worker
          args:
            - work
            - --queue=high,default
            - --processes=4
            - --memory=128
            - --timeout=60
            - --timeout-grace=5
            - --drain=60
            - --output=json
            - --ready-file=/run/jobqueue/ready
            - --exec=/srv/app/handle-job
          env:
            - name: JOBQUEUE_DSN
              valueFrom:
                secretKeyRef: {name: jobqueue, key: dsn}
          # If the store is unreachable, the rollout stops before the old workers are removed.
          startupProbe:
            exec: {command: [jobqueue, ping, --quiet]}
            timeoutSeconds: 10
            failureThreshold: 30
          # Not ready while draining, paused, or without a readable store.
          readinessProbe:
            exec: {command: [test, -e, /run/jobqueue/ready]}
          # Do not add a liveness probe that queries the store. During an outage it would kill every worker and lose
          # the outcomes not yet recorded. A worker exits by itself if the outage lasts too long.
          resources:
            # processes x (memory + what one job may add) + 64 MB for the supervisor
            limits: {memory: 1Gi}
          volumeMounts:
            - {name: run, mountPath: /run/jobqueue}
      volumes:
        - name: run
          emptyDir: {medium: Memory}
