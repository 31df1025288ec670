# Continuous backup of the cluster of kubernetes.yaml: see docs/operations/continuous-backup.md. First:
#   caskade key new --backup deploy/secrets
#   (umask 077; openssl rand -hex 32 >deploy/secrets/backup.password)
#   caskade user put backup '%R~* +@read +info +caskade.backup +caskade.history|on' --new-password-file deploy/secrets/backup.password
#   kubectl create secret generic caskade-backup-key --from-file=deploy/secrets/write.key \
#     --from-file=deploy/secrets/backup.password --from-file=tls/ca.crt
#   kubectl create secret generic caskade-backup-s3 --from-literal=AWS_ACCESS_KEY_ID=... --from-literal=AWS_SECRET_ACCESS_KEY=...
apiVersion: apps/v1
kind: Deployment
metadata:
  name: caskade-backup
spec:
  # Two runners do no harm, so an update may overlap them.
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: caskade-backup
  template:
    metadata:
      labels:
        app.kubernetes.io/name: caskade-backup
    spec:
      # The service "caskade" would set variables that begin with CASKADE_.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
      containers:
        - name: backup
          image: caskade
          imagePullPolicy: IfNotPresent
          args: [backup, run, "s3://backups/caskade", --keep-days, "7"]
          envFrom:
            - secretRef: { name: caskade-backup-s3 }
          env:
            - { name: CASKADE_URL, value: "https://caskade:9380" }
            - { name: CASKADE_TLS_CA_FILE, value: /run/secrets/backup/ca.crt }
            - { name: CASKADE_USER, value: backup }
            - { name: CASKADE_PASSWORD_FILE, value: /run/secrets/backup/backup.password }
            - { name: CASKADE_KEY_FILE, value: /run/secrets/backup/write.key }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: key, mountPath: /run/secrets/backup, readOnly: true }
      volumes:
        # 288 is 0440.
        - { name: key, secret: { secretName: caskade-backup-key, defaultMode: 288 } }
