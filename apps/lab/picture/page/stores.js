// Reads the trace, and shows what the durable engines have stored at one moment. Engines of the same name share a table,
// with a column for each node, so that replicas can be compared.
const byId = (id) => document.getElementById(id);
const trace = JSON.parse(byId("data").textContent);
const KEYS_MAX = 100, TABLES_MAX = 20; // with more, a step takes longer
const withShortHashes = (text) => text.replace(/\b((?:0x)?[0-9a-f]{8})[0-9a-f]{24,}\b/g, "$1…");

trace.moments.forEach((moment, index) => Object.assign(moment, {index, cause: trace.moments[moment.cause], arrival: trace.moments[moment.arrival]}));

// A twin, such as node2', stands beside its node.
const twins = new Set(trace.engines.map((engine) => engine.node).filter((name) => name.endsWith("'")));
const nodes = trace.nodes.flatMap((node) => [node, ...[...twins].filter((twin) => twin === `${node}'`)]);
const isFaulty = (node) => twins.has(node) || trace.faulty.includes(node);

// Gives each store the history of each key: its values in order, each with the index of the moment that has set it.
const stores = trace.engines.filter((engine) => engine.values).sort((a, b) => nodes.indexOf(a.node) - nodes.indexOf(b.node));
for (const store of stores) store.histories = new Map();
for (const moment of trace.moments.filter((moment) => moment.what === "store")) {
  const store = (moment.store = trace.engines[moment.engine]);
  store.cut += moment.cut ?? 0;
  for (const [key, before, after] of moment.changes) {
    if (!store.histories.has(key)) store.histories.set(key, [{index: -1, value: before}]);
    store.histories.get(key).push({index: moment.index, value: after});
  }
}
for (const store of stores)
  for (const [key, value] of store.values) if (!store.histories.has(key)) store.histories.set(key, [{index: -1, value}]);
const tables = Map.groupBy(stores, (store) => store.name);
const openKeys = new Set(); // their values are shown whole

// Returns one text for each key that a commit has changed. The short ones come first, so that a row shows many.
function changesInWords(moment, showsOldValue) {
  const words = moment.changes.map(([key, before, after]) => {
    if (after === null) return `${key} erased` + (showsOldValue(before) ? `, was ${before}` : "");
    return before === null ? `${key} = ${after}` : `${key}: ${showsOldValue(before) ? before : "…"} → ${after}`;
  });
  words.sort((a, b) => a.length - b.length);
  return moment.cut ? [`${words.length} of ${words.length + moment.cut} keys; the rest is cut`, ...words] : words;
}

function addHtml(parent, tag, text = "", className = "") {
  return Object.assign(parent.appendChild(document.createElement(tag)), {textContent: text, className});
}

// Returns the keys of some stores after a moment, each with its latest entry in each of them. Single keys, such as "term",
// come first and keep their order. Keys such as "log/7" follow, the most recent change first.
function keysAt(columns, moment) {
  const keys = new Map(), wanted = byId("keys").value;
  columns.forEach((store, column) => {
    for (const [key, history] of store.histories) {
      const entry = key.includes(wanted) && history.findLast((entry) => entry.index <= moment.index);
      if (!entry || (entry.value === null && entry.index !== moment.index)) continue;
      if (!keys.has(key)) keys.set(key, {key, entries: [], isSingle: !/[/"]/.test(key), latest: -1});
      const found = keys.get(key);
      found.entries[column] = entry;
      found.latest = Math.max(found.latest, entry.index);
    }
  });
  const byName = (a, b) => (a.key < b.key ? -1 : 1);
  return [...keys.values()].sort((a, b) => b.isSingle - a.isSingle || (a.isSingle ? 0 : b.latest - a.latest) || byName(a, b));
}

function addTable(panel, engine, columns, moment) {
  const table = addHtml(panel, "table"), head = addHtml(addHtml(table, "thead"), "tr"), body = addHtml(table, "tbody");
  for (const name of [`store of ${engine}`, ...columns.map((store) => store.node + (isFaulty(store.node) ? " (faulty)" : ""))]) addHtml(head, "th", name);
  const keys = keysAt(columns, moment);
  for (const {key, entries} of keys.slice(0, KEYS_MAX)) {
    const isOpen = openKeys.has(key), shown = isOpen ? (text) => text : withShortHashes;
    const row = addHtml(body, "tr", "", isOpen ? "open" : "");
    row.title = "Click to see the whole values, or to fold them";
    row.onclick = () => {
      if (!openKeys.delete(key)) openKeys.add(key);
      showStores(moment);
    };
    addHtml(row, "th", shown(key));
    for (const column of columns.keys())
      addHtml(row, "td", shown(entries[column]?.value ?? ""), entries[column]?.index === moment.index ? "changed" : "");
  }
  if (keys.length === 0) addHtml(panel, "p", "No key has a value.", "note");
  if (keys.length > KEYS_MAX) addHtml(panel, "p", `${keys.length - KEYS_MAX} more keys are not shown; filter them.`, "note");
  for (const store of columns.filter((store) => store.cut > 0))
    addHtml(panel, "p", `The store on ${store.node} is too large for this page. Some keys are missing or show the value of another time.`, "note");
}

// The table of the engine that commits at this moment comes first.
function showStores(moment) {
  const panel = byId("stores"), {scrollTop, scrollLeft} = panel;
  const engines = [...new Set([moment?.store?.name, ...tables.keys()])].filter((engine) => tables.has(engine));
  panel.replaceChildren();
  if (!moment) return;
  for (const engine of engines.slice(0, TABLES_MAX)) addTable(panel, engine, tables.get(engine), moment);
  if (engines.length > TABLES_MAX) addHtml(panel, "p", `${engines.length - TABLES_MAX} more engines are shown only in the rows in which they store.`, "note");
  panel.scrollTo(scrollLeft, scrollTop);
}
