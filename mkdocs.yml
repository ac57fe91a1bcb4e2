# tools/site builds the site. It first copies the pages to docs_dir, in the layout of the repository.
site_name: Ringlock
docs_dir: build-site/source
site_dir: build-site/html
use_directory_urls: false
strict: true
theme:
  name: material
  font: false  # The site loads nothing from other hosts.
  features: [navigation.sections, toc.integrate]
plugins: [search]
nav:
  - Getting started:
      - Introduction: README.md
      - How Ringlock works: docs/start/overview.md
      - Comparison with other systems: docs/start/comparison.md
      - Moving from Redis or etcd: docs/start/migrating.md
      - Shell, cron and systemd: docs/start/shell.md
      - Python: docs/start/python.md
      - Python recipes: docs/start/python-recipes.md
      - Python without a daemon: docs/start/python-http.md
      - Go: docs/start/go.md
      - Java: docs/start/java.md
      - Node.js: docs/start/node.md
      - C and C++: docs/start/c.md
  - Tutorials:
      - Your first cluster: docs/tutorials/first-hour.md
      - Locks: docs/tutorials/locks.md
      - Barriers: docs/tutorials/barriers.md
      - Group messaging: docs/tutorials/groups.md
      - Share an ordinary file: docs/tutorials/shared-file.md
      - Recover a journal: docs/tutorials/journal-recovery.md
      - Drop-in libraries: docs/tutorials/drop-ins.md
      - Examples: examples/README.md
  - Concepts:
      - Locks and sessions: docs/concepts/locks.md
      - Leases and lost locks: docs/concepts/leases.md
      - Fencing tokens: docs/concepts/fencing-tokens.md
      - Access rules: docs/concepts/access-rules.md
      - Retained locks: docs/concepts/retained-locks.md
      - Byte ranges: docs/concepts/ranges.md
      - Barriers: docs/concepts/barriers.md
      - Groups with members and state: docs/concepts/groups.md
  - Operation:
      - Operating a cluster: docs/operating.md
      - Installing a cluster: docs/operate/install.md
      - Changing the members: docs/operate/members.md
      - Backups, keys and settings: docs/operate/maintenance.md
      - Updating a cluster: docs/operate/update.md
      - Restarts and cold starts: docs/operate/restarts.md
      - Recovering a cluster: docs/operate/recovery.md
      - Checks, metrics and alerts: docs/operate/monitor.md
      - Diagnosing problems: docs/operate/troubleshoot.md
      - Callers and tokens: docs/operate/callers.md
      - Configuring lockd-web: docs/operate/http-servers.md
      - Load balancers: docs/operate/proxies.md
      - Agents: docs/operate/agents.md
      - Names, addresses and two networks: docs/operate/networks.md
      - The fencing service: docs/operate/fencing.md
      - Development nodes and containers: docs/operate/containers.md
      - Moving from corosync: docs/operate/corosync.md
      - Building Ringlock: docs/operate/building.md
      - Security: SECURITY.md
  - Reference:
      - lockctl reference: docs/reference/lockctl.md
      - Processes under a lock: docs/reference/commands.md
      - Configuration: docs/lockd.sample.toml.md
      - Limits: docs/reference/limits.md
      - Metrics: docs/reference/metrics.md
      - Fields of reports: docs/reference/reports.md
      - Compatibility with corosync: docs/reference/corosync.md
      - C reference: docs/reference/c.md
      - C++ reference: docs/reference/cpp.md
      - Python reference: docs/reference/python.md
      - libdlm: docs/reference/libdlm.md
      - Go reference: liblock/go/README.md
      - Java reference: liblock/java/README.md
      - Node.js reference: liblock/node/README.md
      - Ringlock for ShedLock: liblock/adapters/shedlock/README.md
      - Ringlock for tusd: liblock/adapters/tusd/README.md
      - Ringlock for tooz: liblock/adapters/tooz/README.md
      - Locks over HTTP: docs/reference/http.md
      - HTTP sessions: docs/reference/http-sessions.md
      - Writing a client: docs/reference/writing-a-client.md
      - Performance: docs/reference/performance.md
      - Glossary: docs/reference/glossary.md
      - Changelog: CHANGELOG.md
  - Internals:
      - Contributing: CONTRIBUTING.md
      - How Ringlock is built: ARCHITECTURE.md
      - Style guide: STYLE.md
      - Terms and names in the code: docs/internals/code-names.md
      - "The ring: order, safe delivery, membership, recovery": docs/internals/protocol.md
      - Why two clients never hold one lock: docs/internals/safety.md
      - The lock table: docs/internals/lock-table.md
      - Grants for the state of a group: docs/internals/group-grants.md
      - What nodes send and store: docs/internals/wire.md
      - Lock histories: docs/internals/histories.md
      - How Ringlock is tested: docs/internals/testing.md
      - Fuzzing and sanitizers: docs/internals/fuzzing.md
      - Mutants: docs/internals/mutants.md
      - Rules and their tests: tests/mutants/rule-tests.md
