# Checked against the Kubernetes schemas, and its command and probes were run by hand. Not applied to a cluster.
# It needs an image and the secret lattice-certs. See ../README.md.
apiVersion: v1
kind: Service
metadata:
  name: lattice-peers
spec:
  clusterIP: None
  # Nodes must find each other to become ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: lattice }
  ports:
    - { name: peer, port: 7400 }
---
apiVersion: v1
kind: Service
metadata:
  name: lattice
spec:
  selector: { app.kubernetes.io/name: lattice }
  ports:
    - { name: postgres, port: 7432 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lattice
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: lattice }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lattice
spec:
  serviceName: lattice-peers
  replicas: 3
  # After a full stop no node is ready until a majority runs.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: lattice }
  template:
    metadata:
      labels: { app.kubernetes.io/name: lattice }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # The pool takes each pod for a host, so pods must not share a machine.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: lattice }
      containers:
        - name: lattice
          image: latticedb:local
          command: [lattice-member, --config, /etc/lattice/node.json]
          env:
            - name: POD
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - name: DOMAIN
              value: lattice-peers.$(NAMESPACE).svc
            - name: LATTICE_ADVERTISE
              value: $(POD).$(DOMAIN):7400
            - name: LATTICE_SEEDS
              value: lattice-0.$(DOMAIN):7400,lattice-1.$(DOMAIN):7400,lattice-2.$(DOMAIN):7400
          ports:
            - { name: postgres, containerPort: 7432 }
            - { name: peer, containerPort: 7400 }
          # The HTTP port listens on loopback, so the probes run inside the container.
          readinessProbe:
            exec:
              command: [lattice, status]
            periodSeconds: 10
            timeoutSeconds: 10
          livenessProbe:
            exec:
              command: [node, -e, "fetch('http://127.0.0.1:7480/healthz').then((r) => process.exit(r.ok ? 0 : 1))"]
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 20
            failureThreshold: 6
          resources:
            requests: { cpu: "1", memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/lattice }
            - { name: certs, mountPath: /etc/lattice/certs, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: certs
          secret: { secretName: lattice-certs, defaultMode: 288 } # 0440
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
