// Draws the topology with its rates, and the tree of a topic. Nodes stand on a ring if their names fit, and else in a column.

// Joins what nodes report about each other in one graph: {nodes: Map by identity, links: Map by pair, lost: list}.
// A link is lost if both nodes answer, and one of them wants the link or has failed to dial it.
function graph_of(view) {
  const nodes = new Map(), links = new Map(), lost = new Map();
  const watched = (n, id) => ({id, name: name_of(n), watched: true, ok: n.ok, node: n});
  for (const n of view.nodes) if (n.identity) nodes.set(n.identity, watched(n, n.identity));
  for (const n of view.nodes) {
    if (!n.ok) continue;
    for (const l of n.links) {
      if (!nodes.has(l.peer)) nodes.set(l.peer, {id: l.peer, name: l.name || short_id(l.peer), watched: false, ok: l.connected});
      const key = [n.identity, l.peer].sort().join(" "), other = nodes.get(l.peer);
      if (l.connected && !other.watched) other.ok = true;
      if (l.connected && !links.has(key)) links.set(key, {key, a: n.identity, b: l.peer, link: l});
      if (!l.connected && (l.permanent || l.trouble) && other.watched && other.ok) lost.set(key, {key, a: n.identity, b: l.peer});
    }
  }
  // A node that has never answered has no known identity, so it may be one of the peers that others cannot reach. It
  // takes the place of the peer with its name. If it could be any of them, only the tables show it.
  const unknown = view.nodes.filter(n => !n.identity);
  const unreached = () => [...nodes.values()].filter(peer => !peer.watched && !peer.ok);
  const unmatched = unknown.filter(n => {
    const namesakes = unreached().filter(peer => peer.name === n.name);
    if (namesakes.length === 1) nodes.set(namesakes[0].id, watched(n, namesakes[0].id));
    return namesakes.length !== 1;
  });
  if (unreached().length === 0) for (const n of unmatched) nodes.set(n.socket, watched(n, n.socket));
  return {nodes: new Map([...nodes].sort((x, y) => x[1].name.localeCompare(y[1].name, "en", {numeric: true}))), links,
    lost: [...lost.values()].filter(l => !links.has(l.key))};
}

// Returns the names of the answering nodes on each side of a partition, or no sides. Nodes that never wanted a link to
// each other form no partition.
function sides_of(graph) {
  const side = new Map([...graph.nodes.keys()].map(id => [id, [id]]));
  for (const {a, b} of graph.links.values()) {
    if (side.get(a) === side.get(b)) continue;
    const joined = [...side.get(a), ...side.get(b)];
    for (const id of joined) side.set(id, joined);
  }
  const cut = new Set(graph.lost.filter(l => side.get(l.a) !== side.get(l.b)).flatMap(l => [side.get(l.a), side.get(l.b)]));
  const running = [...graph.nodes.values()].filter(n => n.watched && n.ok);
  return [...new Set(running.map(n => side.get(n.id)))].filter(ids => cut.has(ids))
    .map(ids => running.filter(n => side.get(n.id) === ids).map(n => n.name));
}

const line_height = 15, rates_width = 110, ring_name_width = 150;
const overlap = (a, b) => a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;
const point_text = p => `${p.x.toFixed(1)},${p.y.toFixed(1)}`;

// A layout has a `height`, a function `path` for a link between two places, and a map `at` from identities to places. A place
// has the centre {x, y} of the node's dot, the `lines` of its name, the start of its `label`, and a `box` around dot and
// label. Boxes never overlap, so that a tap selects the node that it hits. y grows downwards.

// Returns null if the nodes do not fit.
function ring_layout(nodes, width, height) {
  const label_width = n => Math.max(rates_width, Math.min(ring_name_width, text_width(n.name)) + 8);
  const label_height_of = n => 18 + line_height * wrapped(n.name, ring_name_width).length;
  const margin = 17 + Math.max(...nodes.map(label_height_of));
  const radius = width / 2 - Math.max(...nodes.map(label_width)) / 2, at = new Map();
  nodes.forEach((n, i) => {
    const angle = 2 * Math.PI * i / nodes.length - Math.PI / 2, spread = nodes.length === 1 ? 0 : 1;
    const x = width / 2 + spread * radius * Math.cos(angle), y = height / 2 + spread * (height / 2 - margin) * Math.sin(angle);
    const lines = wrapped(n.name, ring_name_width), label_height = label_height_of(n), is_above = y < height / 2 - 1;
    at.set(n.id, {x, y, lines, label: {x, y: is_above ? y - label_height : y + 27},
      box: {x: x - label_width(n) / 2, y: is_above ? y - label_height - 14 : y - 14, width: label_width(n), height: label_height + 28}});
  });
  const boxes = [...at.values()].map(p => p.box);
  if (radius < 40 || boxes.some((a, i) => boxes.slice(0, i).some(b => overlap(a, b)))) return null;
  return {is_ring: true, height, at, path: (a, b) => `M${point_text(a)}L${point_text(b)}`};
}

// Gives each node a row, and draws the links as arcs to the left of the rows.
function column_layout(nodes, width) {
  const x = Math.round(width * .3), at = new Map();
  let height = 0;
  for (const n of nodes) {
    const lines = wrapped(n.name, width - x - 24), box = {x: x - 14, y: height, width: width - x + 14, height: 29 + line_height * lines.length};
    at.set(n.id, {x, y: height + 22, lines, label: {x: x + 20, y: height + 19}, box});
    height += box.height;
  }
  const path = (a, b) => {
    const span = Math.abs(a.y - b.y), depth = 14 + (x - 20) * span / height;
    return `M${point_text(a)}A${depth.toFixed(1)},${span / 2} 0 0 ${a.y < b.y ? 0 : 1} ${point_text(b)}`;
  };
  return {is_ring: false, height, at, path};
}

// Chooses a layout for the nodes, and gives the picture its size.
function lay_out(place, label, nodes) {
  const width = Math.max(240, Math.floor(place.clientWidth)), low = Math.round(Math.min(440, Math.max(260, width * .55)));
  const layout = ring_layout(nodes, width, low) || ring_layout(nodes, width, Math.round(low * 1.6)) || column_layout(nodes, width);
  if (!place.svg) {
    place.svg = add(place, "svg", {role: "group", "aria-label": label});
    place.lost = add(place.svg, "g");
    place.edges = add(place.svg, "g");
    place.labels = add(place.svg, "g");
    place.dots = add(place.svg, "g");
  }
  set_attributes(place.svg, {class: layout.is_ring ? "net ring" : "net", viewBox: `0 0 ${width} ${layout.height}`, height: layout.height});
  return layout;
}

// `look_of` returns the attributes of a link's line, and `title_of` its tooltip.
function draw_links(group, links, layout, look_of, title_of = () => "") {
  keep(group, links, l => l.key, () => {
    const line = document.createElementNS(svg_space, "path");
    add(line, "title");
    return line;
  }, (line, l) => {
    set_attributes(line, {d: layout.path(layout.at.get(l.a), layout.at.get(l.b)), ...look_of(l)});
    set_text(line.firstChild, title_of(l));
  });
}

// `rates_of` returns the line below the name of a watched node that answers.
function draw_nodes(place, nodes, layout, chosen, choose, rates_of) {
  const text_of = n => n.watched ? (n.ok ? rates_of(n.node) : "no answer") : (n.ok ? "not watched" : "no link");
  place.choose_node = choose;
  keep(place.dots, nodes, n => n.id, n => {
    const g = document.createElementNS(svg_space, "g");
    set_attributes(g, {tabindex: 0, role: "button"});
    add(g, "rect");
    add(g, "circle", {r: 11});
    add(g, "text", {class: "name"});
    add(g, "text", {class: "small"});
    add(g, "title");
    g.addEventListener("click", () => place.choose_node(n.id));
    g.addEventListener("keydown", e => {
      if (e.key === "Enter" || e.key === " ") { e.preventDefault(); place.choose_node(n.id); }
    });
    return g;
  }, (g, n) => {
    const p = layout.at.get(n.id), [box, circle, name, more, title] = g.children;
    const line_at = i => ({x: p.label.x.toFixed(1), y: (p.label.y + i * line_height).toFixed(1)});
    g.setAttribute("class", "node" + (n.watched ? " watched" : "") + (n.ok ? "" : " down") + (n.id === chosen ? " chosen" : ""));
    set_attributes(g, {"aria-pressed": n.id === chosen, "aria-label": n.name + " " + text_of(n)});
    set_attributes(box, p.box);
    set_attributes(circle, {cx: p.x.toFixed(1), cy: p.y.toFixed(1)});
    keep(name, [...p.lines.keys()], i => i, () => document.createElementNS(svg_space, "tspan"),
      (line, i) => set_text(set_attributes(line, line_at(i)), p.lines[i]));
    set_text(set_attributes(more, line_at(p.lines.length)), text_of(n));
    set_text(title, n.name + "\n" + n.id);
  });
}

// Finds a place on each link of a ring where its rate covers nothing else. Leaves out the links that have none.
function rate_labels(links, layout, chosen) {
  const taken = [...layout.at.values()].map(p => p.box), labels = [];
  for (const l of links) {
    const [from, to] = (chosen === l.b ? [l.b, l.a] : [l.a, l.b]).map(id => layout.at.get(id));
    const box = [.36, .64, .5, .24, .76] // links cross in the middle
      .map(t => ({x: from.x + (to.x - from.x) * t - 22, y: from.y + (to.y - from.y) * t - 8, width: 44, height: 16}))
      .find(candidate => !taken.some(other => overlap(candidate, other)));
    if (!box) continue;
    taken.push(box);
    labels.push({...l, x: box.x + 22, y: box.y + 12});
  }
  return labels;
}

function draw_topology(place, graph, chosen, choose) {
  const nodes = [...graph.nodes.values()], links = [...graph.links.values()];
  const layout = lay_out(place, "Nodes and links", nodes);
  const touches = l => !chosen || l.a === chosen || l.b === chosen;
  const bytes_of = l => sum([l.link.bytes_in.per_s, l.link.bytes_out.per_s]) || 0;
  draw_links(place.edges, links, layout,
    l => ({"stroke-width": (1 + Math.min(7, Math.log2(1 + bytes_of(l) / 512))).toFixed(1), class: touches(l) ? "" : "faded"}),
    l => `${graph.nodes.get(l.a).name} – ${graph.nodes.get(l.b).name}: ${size_text(bytes_of(l))}/s, round trip ${duration_text(l.link.rtt_us)}`);
  draw_links(place.lost, graph.lost, layout, l => ({class: touches(l) ? "lost" : "lost faded"}));
  // In a large graph, only the links of the chosen node have labels, because more would hide everything else.
  const labelled = layout.is_ring && (chosen || links.length <= 24) ? links.filter(touches) : [];
  keep(place.labels, rate_labels(labelled, layout, chosen), l => l.key, () => document.createElementNS(svg_space, "text"), (text, l) => {
    set_attributes(text, {class: "small", x: l.x.toFixed(1), y: l.y.toFixed(1)});
    set_text(text, number_text(sum([l.link.messages_in.per_s, l.link.messages_out.per_s])) + "/s");
  });
  draw_nodes(place, nodes, layout, chosen, choose, node => `${rate(node.messages.received)} in, ${rate(node.messages.sent)} out`);
}

// Draws who sends a topic's payloads to whom, as far as watched nodes report it. A node keeps a lost neighbour for a
// while, so only pairs with a link and without a silent end are drawn.
function draw_topic(place, graph, topic_id, members) {
  const nodes = members.map(id => graph.nodes.get(id) || {id, name: short_id(id), watched: false, ok: true});
  const layout = lay_out(place, "Nodes of the topic", nodes), pairs = new Map();
  for (const n of nodes) {
    const told = n.watched && n.ok && n.node.topics.find(t => t.topic === topic_id);
    if (!told) continue;
    for (const peer of told.neighbours || []) {
      const key = [n.id, peer].sort().join(" "), pair = pairs.get(key) || {key, a: n.id, b: peer, tree: false};
      if (!layout.at.has(peer) || !graph.links.has(key) || !graph.nodes.get(peer).ok) continue;
      pair.tree = pair.tree || told.eager.includes(peer);
      pairs.set(key, pair);
    }
  }
  draw_links(place.edges, [...pairs.values()], layout, p => ({"stroke-width": p.tree ? 2.5 : 1.2, class: p.tree ? "tree" : "lazy"}));
  draw_nodes(place, nodes, layout, null, () => {}, node => {
    const t = node.topics.find(x => x.topic === topic_id);
    return t && t.joined ? rate(t.delivered) + "/s" : "not joined";
  });
}
