# A replica copies the kept bytes of an upload before it reads on. A delay stands for that copy.

- name: resumed-upload-waits
  shows: an attempt that begins behind kept bytes waits longer than its deadline
  steps:
    - do: upload
      with: { path: a, content: { fill: { size: 15000000, seed: 1 } }, requestId: resumed-upload-waits }
    - { fault: { on: UploadFile, delayMs: 600 } }
    - do: upload
      with:
        path: a
        content: { fill: { size: 15000000, seed: 1 } }
        requestId: resumed-upload-waits
        uploadId: kept
        deadlineMs: 200
      expect: { result: { replayed: true, revision: { revision: 1 } } }
  plants:
    - { on: UploadFile, refuse: { code: DEADLINE_EXCEEDED } }

- name: resumed-upload-drained
  shows: an upload counts its attempts anew when a replica has worked on it until it shut down
  settings: { retry: { attemptsMax: 2 } }
  steps:
    - { fault: { on: UploadFile, times: 1, refuse: { code: UNAVAILABLE, reason: REPLICA_DRAINING } } }
    - fault:
        { on: UploadFile, skip: 1, times: 1, delayMs: 5100, refuse: { code: UNAVAILABLE, reason: REPLICA_DRAINING } }
    - do: upload
      with: { path: a, content: { fill: { size: 1000, seed: 1 } } }
      expect: { result: { revision: { revision: 1 } } }
    - { wire: { on: UploadFile, callsAtLeast: 3 } }
  plants:
    - { on: UploadFile, refuse: { code: UNAVAILABLE, reason: REPLICA_DRAINING } }

- name: large-upload-waits
  shows: the wait for the answer grows with the content, which the replica verifies and stores first
  steps:
    - do: upload
      with: { path: a, content: { fill: { size: 30000000, seed: 2 } }, deadlineMs: 1 }
      expect: { result: { revision: { revision: 1 } } }
  plants:
    - { on: UploadFile, refuse: { code: DEADLINE_EXCEEDED } }
