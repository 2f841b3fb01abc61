# Each node reads which pods the StatefulSet should have (spec.replicas and spec.ordinals.start). This tells a stopping node whether it
# must leave the cluster.
apiVersion: v1
kind: ServiceAccount
metadata: {name: raftd}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: raftd}
rules:
- {apiGroups: [apps], resources: [statefulsets], resourceNames: [raftd], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: raftd}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: raftd}
subjects: [{kind: ServiceAccount, name: raftd}]
