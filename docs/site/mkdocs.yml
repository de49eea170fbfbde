# The manual as a site. scripts/docs builds it. Every page of docs/ needs a line in `nav`, and a book's start page must link to
# the book's pages in the same order. Otherwise the test users_site_links fails.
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
      - Promises: promises.md
      - What is not supported: reference/unsupported.md
      - design/comparison.md
      - reference/limits.md
      - reference/dependencies.md
  - Building applications:
      - Start here: building.md
      - Your first engines:
          - guide/two-engines.md
          - guide/engines.md
          - guide/waiting.md
          - guide/testing.md
          - guide/python.md
      - Among organisations:
          - how/identities.md
          - guide/access-control.md
          - guide/tutorial.md
          - guide/recall.md
      - Further chapters:
          - guide/composing.md
          - guide/examples.md
          - guide/typed-actors.md
          - guide/embedding.md
          - guide/middleman.md
          - guide/plugins.md
          - how/causal-delivery.md
          - guide/routing.md
          - guide/overload.md
          - guide/durable.md
          - guide/objects.md
          - guide/sharing.md
          - guide/topics.md
          - guide/content.md
          - guide/signed.md
      - Reference:
          - reference/api.md
          - reference/embedding.md
          - reference/caf-differences.md
          - reference/plugins.md
          - reference/python-api.md
          - reference/python.md
          - reference/http.md
          - reference/engines.md
          - reference/values.md
          - reference/committees.md
          - reference/errors.md
          - reference/routing.md
          - reference/access-control.md
          - reference/signing.md
          - reference/durable.md
          - reference/objects.md
          - reference/topics.md
          - reference/content.md
  - Operating nodes:
      - Start here: operating.md
      - From two nodes to production:
          - guide/nodes.md
          - guide/domains.md
          - guide/monitoring.md
          - guide/backups.md
          - guide/production.md
      - Further chapters:
          - guide/group-domains.md
          - guide/nat.md
          - guide/offline.md
          - guide/keys.md
          - guide/upgrading.md
      - Reference:
          - reference/commands.md
          - reference/configuration.md
          - reference/nodes.md
          - reference/quotas.md
          - reference/backups.md
          - reference/mirror.md
          - reference/monitoring.md
          - reference/security.md
          - reference/transports.md
          - reference/lookup.md
          - reference/domains.md
          - reference/blocklace.md
          - reference/offline.md
  - The laboratory:
      - Start here: laboratory.md
      - Finding bugs:
          - guide/first-bug.md
          - guide/python-sim.md
          - guide/simulation.md
          - how/simulator.md
          - guide/faulty-replicas.md
          - guide/cluster.md
      - Measuring:
          - guide/experiments.md
          - guide/theory.md
          - guide/large-simulations.md
          - guide/shards.md
      - Reference:
          - reference/scenarios.md
          - reference/simulator.md
          - reference/python-sim.md
          - reference/clusters.md
          - reference/run-diagrams.md
          - reference/experiments.md
  - Appendix:
      - For implementers: appendix.md
      - Protocols:
          - reference/clients.md
          - reference/control.md
          - reference/wire.md
          - reference/signed.md
      - Design:
          - design/architecture.md
          - design/decisions.md
          - design/specification.md
          - design/slow-links.md
