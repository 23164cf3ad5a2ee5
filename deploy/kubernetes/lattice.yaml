# Not applied to a cluster. It needs an image and the secret lattice-config. See ../README.md.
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
    - { name: https, port: 7480 }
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
  # With that policy, a rolling update may restart a pod while another is unready. Use ./roll instead.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app.kubernetes.io/name: lattice }
  template:
    metadata:
      labels: { app.kubernetes.io/name: lattice }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Must exceed drainSeconds and graceSeconds together by 20 s.
      terminationGracePeriodSeconds: 60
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
          command: [lattice-member, --config, /etc/lattice/node/node.json]
          # AWS_REGION, and the keys unless the pod has a role.
          envFrom:
            - secretRef: { name: lattice-s3, optional: true }
          env:
            - name: NODE_EXTRA_CA_CERTS
              value: /etc/lattice/node/ca.crt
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
            - { name: https, containerPort: 7480 }
          # Three failures fit into drainSeconds, so a stopping pod leaves the service before it closes a session.
          readinessProbe:
            httpGet: { path: /readyz, port: https, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: { path: /healthz, port: https, scheme: HTTPS }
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
            - { name: config, mountPath: /etc/lattice/node, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: config
          secret: { secretName: lattice-config, defaultMode: 288 } # 0440
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
