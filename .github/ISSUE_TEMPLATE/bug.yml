name: Bug
description: Safefile does not do what its manual says.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Report a vulnerability as SECURITY.md says, not here. Remove tokens, keys and private paths from what you paste.
        If data is at risk, delete nothing in `.safefile`, and read docs/troubleshooting.md first.
  - type: textarea
    id: happened
    attributes:
      label: What happened, and what did you expect?
      description: The commands or calls that show it, with the whole error and the exit code.
    validations: { required: true }
  - type: input
    id: versions
    attributes:
      label: Versions
      description: The output of `safefile version`, and the language and version of your client.
    validations: { required: true }
  - type: textarea
    id: setup
    attributes:
      label: Setup
      description: File system and mount options, the number of replicas and their user, Redis, any proxy, changed settings.
    validations: { required: true }
  - type: textarea
    id: output
    attributes:
      label: Incidents and logs
      description: The output of `safefile incidents` and `safefile doctor DIR`, and the replica's log of that time.
      render: text
