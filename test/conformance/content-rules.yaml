# The content rules of the replicas that the cases run against.
rules:
  - { name: json, paths: ["**/ruled.json"], format: json }
