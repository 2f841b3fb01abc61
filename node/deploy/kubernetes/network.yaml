# Only pods of this namespace reach the nodes. For clients or Prometheus in another namespace, add to `from`:
#   {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: NAMESPACE}}}
# The probes of the kubelet always pass. A network plugin that does not enforce policies ignores this one.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: raftd, labels: {app: raftd}}
spec:
  podSelector: {matchLabels: {app: raftd}}
  policyTypes: [Ingress]
  ingress:
  - from: [{podSelector: {}}]
    ports: [{protocol: TCP, port: 8000}]
