name: Feature
description: A task that Safefile makes hard or impossible.
labels: [enhancement]
body:
  - type: textarea
    id: task
    attributes:
      label: What do you want to do?
      description: The task, its size in files and callers, and how you do it today.
    validations: { required: true }
  - type: textarea
    id: proposal
    attributes:
      label: What would help?
      description: Released calls, commands and stored data must keep working.
