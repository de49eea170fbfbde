# The manual as a site. scripts/docs builds it. Every page of docs/ needs a line in `nav`, or the test users_site_links fails.
site_name: Hanse
site_description: Networks of cryptographically addressed actors
docs_dir: ..
site_dir: ../../build/site
use_directory_urls: false # a browser that reads files does not look for index.html in a folder
hooks: [hooks.py]

theme:
  name: material
  custom_dir: theme
  font: false # the default fonts come from another host
  icon: {logo: material/graph-outline}
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: indigo
      accent: indigo
      toggle: {icon: material/weather-night, name: Switch to the dark theme}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: indigo
      accent: indigo
      toggle: {icon: material/weather-sunny, name: Switch to the light theme}
  features: [navigation.tabs, navigation.sections, navigation.top, content.tabs.link]
extra: {generator: false, homepage: index.html}

plugins: [search] # only so that the header shows theme/partials/search.html; scripts/docs replaces the plug-in's index

markdown_extensions:
  - sane_lists
  - tables
  - toc: {permalink: true}
  - pymdownx.highlight: {guess_lang: false}
  - pymdownx.superfences
  - pymdownx.tabbed: {alternate_style: true}

nav:
  - Start:
      - The manual: README.md
      - Concepts and glossary: concepts.md
      - "Tutorial: three organisations": guide/tutorial.md
      - "Tutorial: find a bug": guide/first-bug.md
      - Promises: promises.md
      - What is not supported: reference/unsupported.md
  - How it works:
      - how/identities.md
      - how/messages.md
      - how/causal-delivery.md
      - how/routing.md
      - how/domains.md
      - how/topics.md
      - how/content.md
      - how/durable-turns.md
      - how/simulator.md
  - Guides:
      - For application developers:
          - guide/embedding.md
          - guide/middleman.md
          - guide/python.md
          - guide/engines.md
          - guide/examples.md
          - guide/routing.md
          - guide/access-control.md
          - guide/overload.md
          - guide/durable.md
          - guide/objects.md
          - guide/topics.md
          - guide/content.md
          - guide/plugins.md
          - guide/testing.md
      - For operators:
          - guide/nodes.md
          - guide/nat.md
          - guide/domains.md
          - guide/group-domains.md
          - guide/offline.md
          - guide/monitoring.md
          - guide/backups.md
          - guide/keys.md
          - guide/upgrading.md
      - For protocol researchers:
          - guide/simulation.md
          - guide/python-sim.md
          - guide/signed.md
          - guide/faulty-replicas.md
          - guide/cluster.md
          - guide/experiments.md
          - guide/shards.md
          - guide/theory.md
          - guide/large-simulations.md
  - Reference:
      - Programming:
          - reference/api.md
          - reference/engines.md
          - reference/durable.md
          - reference/objects.md
          - reference/access-control.md
          - reference/signed.md
          - reference/values.md
          - reference/caf-differences.md
          - reference/embedding.md
          - reference/plugins.md
          - reference/python.md
          - reference/clients.md
          - reference/errors.md
      - Nodes:
          - reference/commands.md
          - reference/configuration.md
          - reference/nodes.md
          - reference/limits.md
          - reference/quotas.md
          - reference/backups.md
          - reference/monitoring.md
          - reference/control.md
      - The network:
          - reference/routing.md
          - reference/lookup.md
          - reference/transports.md
          - reference/wire.md
          - reference/security.md
      - Domains:
          - reference/domains.md
          - reference/blocklace.md
          - reference/topics.md
          - reference/content.md
          - reference/offline.md
      - Testing:
          - reference/scenarios.md
          - reference/simulator.md
          - reference/python-sim.md
          - reference/run-diagrams.md
          - reference/clusters.md
          - reference/experiments.md
      - Versions:
          - reference/dependencies.md
  - Design:
      - design/architecture.md
      - design/decisions.md
      - design/specification.md
      - design/performance.md
      - design/slow-links.md
      - design/comparison.md
