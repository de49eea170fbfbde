// Requests to the server, choices of the user, and what the user requests: a trace, a route, a blocklace.

const state = {view: null, node: null, domain: {domain: null, node: null}, topic: null, paused: false, is_lost: false};

async function ask(what, as_text = false) {
  const reply = await fetch(what, {cache: "no-store", signal: AbortSignal.timeout(30000)});
  if (as_text && reply.ok) return reply.text();
  const answer = await reply.json();
  if (!reply.ok) throw new Error(answer.error ? answer.error.detail || answer.error.code : reply.statusText);
  return answer;
}

// Requests the picture again only when the domain has changed. A shadow root separates its style from the page's.
async function show_lace(box, node, domain, version) {
  const wanted = [node, domain, version].join(" ");
  if (box.wanted === wanted) return;
  box.wanted = wanted;
  const root = box.shadowRoot || box.attachShadow({mode: "open"});
  try {
    const text = await ask(`api/lace.svg?node=${node}&domain=${encodeURIComponent(domain)}`, true);
    if (box.wanted !== wanted) return;
    const svg = new DOMParser().parseFromString(text, "image/svg+xml").documentElement;
    const style = document.createElement("style"); // uses the page's background
    style.textContent = "svg { background: none !important } .lane:not(.odd) { fill: none !important }";
    root.replaceChildren(document.importNode(svg, true), style);
  } catch (e) {
    box.wanted = null;
    root.replaceChildren(e.message);
  }
}

function draw() {
  const view = state.view;
  if (!view) return;
  const graph = graph_of(view);
  if (!graph.nodes.has(state.node)) state.node = null;
  draw_topology(place("topology"), graph, state.node, id => { state.node = state.node === id ? null : id; draw(); });
  show_node_detail(graph, state.node);
  show_findings(view, sides_of(graph));
  show_nodes(view);
  show_charts(view);
  show_links(view, graph, state.node);
  show_drops(view);
  show_domains(view, state.domain, choice => { state.domain = choice; draw(); }, show_lace);
  show_topics(view, graph, state.topic, id => { state.topic = id; draw(); });
  show_blocks(view);
  keep(place("why-node"), view.nodes.map((n, index) => ({index, name: name_of(n)})), n => n.index,
    n => { const o = document.createElement("option"); o.value = n.index; return o; }, (o, n) => set_text(o, n.name));
}

function say_status() {
  const view = state.view, line = place("status");
  line.className = state.is_lost ? "lost" : "";
  if (state.is_lost) return set_text(line, "The dashboard does not answer: has `hanse dashboard` ended? What is shown is old.");
  if (!view) return;
  const up = answering(view), silent = view.nodes.length - up.length;
  const rates = sum(up.map(n => n.messages.received.per_s));
  set_text(line, `${view.nodes.length} ${view.nodes.length === 1 ? "node" : "nodes"}` + (silent ? `, ${silent} without an answer` : "") +
    ` · ${number_text(rates)} msg/s · ${new Date(view.at_ms).toLocaleTimeString()}` + (state.paused ? " · paused" : ""));
}

// Also asks during a pause, to notice if the dashboard ends.
async function look() {
  const view = document.hidden ? undefined : await ask("api/now").catch(() => null);
  setTimeout(look, 1000);
  if (view === undefined) return;
  state.is_lost = view === null;
  if (view && !state.paused) {
    state.view = view;
    remember_rates(view);
    draw();
  }
  say_status();
}

async function show_recent() {
  if (!state.paused && !document.hidden) {
    const box = place("trace-recent");
    if (!box.list) { box.heading = add(box, "h3", {}, ""); box.list = add(box, "div", {class: "recent"}); }
    try {
      const traces = (await ask("api/traces")).traces.slice(0, 24);
      set_text(box.heading, traces.length ? "Newest" : "No traced message so far: `hanse send` makes one.");
      const graph = graph_of(state.view || {nodes: []});
      keep(box.list, traces, t => t.trace, t => {
        const button = document.createElement("button");
        button.type = "button";
        add(button, "span");
        button.append(" ");
        add(button, "code", {}, t.trace.slice(0, 8));
        button.addEventListener("click", () => { place("trace-id").value = t.trace; show_trace(t.trace); });
        return button;
      }, (button, t) => set_text(button.firstChild, `${new Date(t.time_us / 1000).toLocaleTimeString()} ${called(graph, t.source)} → ${called(graph, t.destination)}`));
    } catch { /* the status line shows the error */ }
  }
  setTimeout(show_recent, 3000);
}

// Returns the name of a node or engine, or else its short identity. `id` may be shortened itself, as in details of steps.
function called(graph, id) {
  const begin = id && id.endsWith("…") ? id.slice(0, -1) : null;
  const node = begin ? [...graph.nodes.values()].find(n => n.id.startsWith(begin)) : graph.nodes.get(id);
  if (node) return node.name;
  for (const n of graph.nodes.values()) for (const e of n.watched && n.ok ? n.node.engines : [])
    if (e.identity === id) return n.name + "/" + e.name;
  return short_id(id || "?");
}

// Asks a question, and lets `show` fill the box with the answer. If questions overtake each other, the last one counts.
async function answer_in(box, question, show) {
  const asked = box.asked = ask(question);
  box.replaceChildren();
  try {
    const answer = await asked;
    if (box.asked === asked) show(box, answer);
  } catch (e) {
    if (box.asked === asked) add(box, "p", {class: "bad"}, e.message);
  }
}

function show_trace(id) {
  answer_in(place("trace-path"), "api/trace?id=" + encodeURIComponent(id.trim()), (box, told) => {
    const silent = told.nodes.filter(n => !n.ok).length;
    if (told.events.length === 0) add(box, "p", {class: "empty"}, "None of the nodes watched here has a record of this trace: it is too old, was before a restart, or went elsewhere.");
    else draw_path(box, told.events, graph_of(state.view || {nodes: []}));
    if (silent > 0) add(box, "p", {class: "bad"}, `${silent} of ${told.nodes.length} nodes did not answer: their steps are missing.`);
  });
}

// Draws a lane for each node and a row for each step. The reasons of drops also stand above the picture, which may scroll.
function draw_path(box, events, graph) {
  const lanes = [...new Set(events.map(e => e.node))], row = 30, left = 96, top = 40;
  const heads = lanes.map(lane => graph.nodes.get(lane)?.name || events.find(e => e.node === lane).node_name || short_id(lane));
  const lane_width = Math.max(190, ...heads.map(head => 1.2 * text_width(head) + 16)); // heads are bold
  const x_of = node => left + lanes.indexOf(node) * lane_width;
  const text_of = e => e.event + (e.detail ? ({send: " to ", receive: " from "}[e.event] || " ") + (e.detail.startsWith("hk1") ? called(graph, e.detail) : e.detail) : "");
  const width = Math.ceil(events.reduce((most, e) => Math.max(most, x_of(e.node) + 16 + text_width(text_of(e))), left + lanes.length * lane_width));
  const height = top + events.length * row + 8;
  add(box, "h3", {}, `${called(graph, events[0].source)} → ${called(graph, events[0].destination)}: ${events.length} steps at ${lanes.length} ${lanes.length === 1 ? "node" : "nodes"}`);
  const drops = events.filter(e => e.event === "drop").map(e => `Dropped at ${heads[lanes.indexOf(e.node)]}: ${e.detail}`);
  for (const drop of new Set(drops)) add(box, "p", {class: "bad"}, drop);
  const svg = add(add(box, "div", {class: "scroll", tabindex: 0}), "svg", {class: "path", width, height, viewBox: `0 0 ${width} ${height}`, role: "img", "aria-label": "Steps of the message"});
  lanes.forEach((lane, i) => {
    add(svg, "line", {class: "lane", x1: x_of(lane), x2: x_of(lane), y1: 26, y2: height});
    add(svg, "text", {class: "head", x: x_of(lane) - 6, y: 16}, heads[i]);
  });
  add(svg, "polyline", {class: "step", points: events.map((e, i) => `${x_of(e.node)},${top + i * row}`).join(" ")});
  events.forEach((e, i) => {
    const g = add(svg, "g", {class: e.event === "drop" || e.event === "fault" ? "drop" : ""}), y = top + i * row;
    add(g, "text", {class: "time", x: left - 12, y: y + 4}, "+" + ((e.time_us - events[0].time_us) / 1000).toFixed(2) + " ms");
    add(g, "circle", {cx: x_of(e.node), cy: y, r: 5});
    add(g, "text", {x: x_of(e.node) + 12, y: y + 4}, text_of(e));
    add(g, "title", {}, `${e.event} ${e.detail}\nfrom ${e.source}\nto ${e.destination}\nid ${e.id}`);
  });
}

function show_why(node, destination) {
  answer_in(place("why-answer"), `api/why?node=${node}&destination=${encodeURIComponent(destination)}`, (box, said) => {
    add(box, "p", {}, `${said.kind}: ${said.reason}`);
    show_table(add(box, "div", {class: "scroll"}), [{title: "candidate"}, {title: "verdict"}, {title: "link"}, {title: "trust", number: true}, {title: "reputation", number: true}, {title: "round trip", number: true}, {title: "reason"}],
      said.candidates.map((c, i) => ({key: i, tone: c.verdict === "chosen" ? "good" : "", cells: [c.name || short_id(c.node || ""), c.verdict, c.local ? "here" : c.connected ? "up" : "none", String(c.trust),
        String(c.reputation), c.rtt_us === null ? "–" : duration_text(c.rtt_us), c.reason]})), "no candidates");
  });
}

place("trace-form").addEventListener("submit", e => { e.preventDefault(); show_trace(place("trace-id").value); });
place("why-form").addEventListener("submit", e => { e.preventDefault(); show_why(place("why-node").value, place("why-destination").value.trim()); });
place("pause").addEventListener("click", e => {
  state.paused = !state.paused;
  e.target.setAttribute("aria-pressed", state.paused);
  say_status();
});
addEventListener("resize", draw);
look();
show_recent();
