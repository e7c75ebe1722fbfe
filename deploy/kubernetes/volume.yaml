apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: safefile
spec:
  # Name a class that several nodes can mount, such as CephFS. The user 10001 must be able to write the volume's root.
  # It needs hard links, which Azure Files has by NFS, but not by SMB.
  # storageClassName: cephfs
  accessModes: [ReadWriteMany]
  resources:
    requests: { storage: 100Gi }
