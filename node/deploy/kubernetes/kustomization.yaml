# kubectl apply -k node/deploy/kubernetes
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [access.yaml, network.yaml, services.yaml, raftd.yaml]
images: [{name: raftlab/node, newTag: dev}]
