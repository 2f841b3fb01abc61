# The cluster of ../kubernetes without a token and without its NetworkPolicy: kubectl apply -k node/deploy/kubernetes-open
# Every program that reaches a pod can read and write all data.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../kubernetes]
patches:
- target: {kind: StatefulSet, name: raftd}
  patch: |
    - {op: test, path: /spec/template/spec/containers/0/env/1/name, value: RAFTD_TOKEN}
    - {op: replace, path: /spec/template/spec/containers/0/env/1, value: {name: RAFTD_OPEN, value: "true"}}
- patch: |
    {$patch: delete, apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: raftd}}
