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
      # The pod is killed after this time. Set it to drain (time for jobs to finish) + timeout-grace (time between
      # interrupting and killing a job) + a few seconds to record the outcomes.
      terminationGracePeriodSeconds: 75
      containers:
        - name: worker
          image: jobqueue-worker
          args:
            - work
            - --queue=high,default
            - --processes=4
            - --recycle-memory=128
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
            exec: {command: [jobqueue, workers, --quiet]}
            timeoutSeconds: 10
            failureThreshold: 30
          # The pod is not ready while the worker is shutting down, is paused, or cannot read from the store.
          readinessProbe:
            exec: {command: [test, -e, /run/jobqueue/ready]}
          # Do not add a liveness probe that queries the store. During an outage it would kill every worker and lose
          # the outcomes not yet recorded. Workers reconnect by themselves.
          resources:
            # processes x (the memory option + the peak use of one job) + 64 MB for the worker's own processes
            limits: {memory: 1Gi}
          volumeMounts:
            - {name: run, mountPath: /run/jobqueue}
      volumes:
        - name: run
          emptyDir: {medium: Memory}
