// Draws the rows, and steps through them. Arrows stay between the lanes, and all labels stand in a column beside them, so
// no arrow can cross a label. Only the rows in the window are drawn, so that a hundred thousand rows scroll smoothly.
const main = document.querySelector("main");
const ROW = 17, MARGIN = 80, LANE_MAX = 100, GAP = 12; // pixels
const OLD_VALUE_MAX = 40; // characters; a longer value before a commit is shown only below the picture
const MESSAGES = ["sent", "received", "refused", "local", "call", "answer"];
let rows = [], current; // the moments that are shown, and the one that the reader has stepped to
let lanes = []; // each is a node, and perhaps one of its engines

// Gives each fault its end.
const openFaults = new Map();
for (const moment of trace.moments) {
  if (moment.what === "fault") openFaults.set(`${moment.label} ${moment.node}`, moment);
  if (moment.what === "recovery") Object.assign(openFaults.get(`${moment.label} ${moment.node}`) ?? {}, {end: moment});
}

// Returns the lanes for the rows. A node has one of its own unless all of its rows belong to engines.
function lanesOf(moments) {
  if (!byId("engines").checked) return nodes.map((node) => ({node, engine: 0, title: node}));
  const used = Map.groupBy(moments, (moment) => moment.node);
  return nodes.flatMap((node) => [...new Set((used.get(node) ?? [{}]).map((moment) => moment.engine ?? 0))].sort((a, b) => a - b)
    .map((engine) => ({node, engine, title: engine ? `${node}/${trace.engines[engine].name}` : node})));
}

function laneOf(node, engine) {
  const own = lanes.findIndex((lane) => lane.node === node && lane.engine === engine);
  return own >= 0 ? own : lanes.findIndex((lane) => lane.node === node);
}

function add(parent, tag, attributes, text) {
  const element = parent.appendChild(document.createElementNS("http://www.w3.org/2000/svg", tag));
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  if (text) element.textContent = text;
  return element;
}

const ruler = document.createElement("canvas").getContext("2d");
function widthOf(text, isBold) {
  ruler.font = `${isBold ? "bold " : ""}11px sans-serif`;
  return ruler.measureText(text).width;
}

// Returns as much of a text as fits into so many pixels.
function fitted(text, room, isBold) {
  let letters = [...text.slice(0, Math.max(0, room))], shown = letters.join("");
  if (shown.length < text.length) shown += "…";
  for (let width; letters.length > 0 && (width = widthOf(shown, isBold)) > room; shown = `${letters.join("")}…`)
    letters = letters.slice(0, Math.min(letters.length - 1, Math.floor((letters.length * Math.max(0, room)) / width)));
  return shown;
}

function isShown(moment) {
  if (byId("brief").checked && !moment.is_cause) return false;
  if (moment.what === "store") return byId("commits").checked;
  if (!MESSAGES.includes(moment.what)) return true;
  return (byId("own").checked || !moment.own || moment.is_cause) && moment.text.includes(byId("filter").value);
}

const timeOf = (moment) => `${(moment.at_us / 1e6).toFixed(3)} s`;

function placeOf(moment) {
  if (moment.what === "received") return `${moment.node} ← ${moment.peer}`;
  if (moment.what === "sent") return `${moment.node} → ${moment.peer}`;
  return lanes[laneOf(moment.node, moment.engine)]?.title ?? "";
}

// A message counts as lost only if none of its copies has arrived.
const isLost = (moment) => moment.what === "sent" && !("arrives_us" in moment);

function fateOf(sent) {
  if (isLost(sent)) return `[${sent.note ?? "never arrives"}] `;
  if (sent.arrives_us < sent.at_us) return "[it has arrived already] ";
  const note = sent.note?.replace(/lost$/, "another copy arrives");
  return note || !sent.arrival ? `[${[note, sent.arrival ? "" : "arrives after the failure"].filter(Boolean).join("; ")}] ` : "";
}

function textOf(moment, isWhole) {
  const {what, text} = moment, note = moment.note ? `[${moment.note}] ` : "";
  if (what === "sent") return fateOf(moment) + (moment.copy ? `copy ${moment.copy} of ` : "") + text;
  if (what === "received" || what === "local") return `${note}gets ${text}`;
  if (what === "timer") return `${note}a timer fires${text && ": "}${text}`;
  if (what === "start") return `${note}starts ${text}`;
  if (what !== "store") return note + text;
  const changes = changesInWords(moment, (value) => isWhole || withShortHashes(value).length <= OLD_VALUE_MAX);
  return `${moment.store.name} ${text || "stores"}` + (isWhole ? `\n${changes.join("\n")}` : `  ${changes.join(";  ")}`);
}

// Names the lanes. A name that is wider than its lane stands upright, and lanes that are too narrow for that stay unnamed.
function drawLaneTitles(lane) {
  const widest = Math.max(0, ...lanes.map(({title}) => widthOf(title, true))), isUpright = widest > lane - 4;
  const marked = !isUpright && nodes.some(isFaulty), height = isUpright ? Math.min(widest, 110) + 10 : marked ? 32 : 22;
  const titles = byId("lanes"), every = Math.ceil(13 / lane);
  titles.replaceChildren();
  titles.setAttribute("height", height);
  lanes.forEach(({node, title}, index) => {
    if (index % every !== 0) return;
    const x = xOfLane(index), place = isUpright ? {transform: `translate(${x + 4} ${height - 4}) rotate(-90)`} : {x, y: 15, "text-anchor": "middle"};
    add(titles, "text", isFaulty(node) ? {class: "fault", ...place} : place, isUpright ? fitted(title, 110, true) : title);
    if (marked && isFaulty(node)) add(titles, "text", {class: "fault", ...place, y: 27}, "faulty");
  });
}

const laneWidth = () => Math.min(LANE_MAX, (0.3 * main.clientWidth) / Math.max(1, lanes.length));
const xOfLane = (index) => MARGIN + laneWidth() * (Math.max(0, index) + 0.5);
const isInRows = (moment) => moment && rows[moment.row] === moment;

function draw() {
  const picture = byId("picture"), width = main.clientWidth, height = main.clientHeight, top = main.scrollTop;
  const lane = laneWidth(), x = (moment) => xOfLane(laneOf(moment.node, moment.engine)), y = (row) => (row + 1) * ROW - top;
  const first = Math.max(0, Math.floor(top / ROW) - 1), last = first + Math.ceil(height / ROW) + 1, visible = rows.slice(first, last);
  const band = (name, row) => add(picture, "rect", {class: name, x: 1, width: width - 2, y: y(row) - ROW / 2, height: ROW});
  picture.replaceChildren();
  picture.setAttribute("height", height);
  for (const moment of visible) if (moment.evidence || moment.row % 2) band(moment.evidence ? "evidence" : "stripe", moment.row);
  for (const index of lanes.keys()) add(picture, "line", {class: "lane", x1: xOfLane(index), x2: xOfLane(index), y1: 0, y2: height});

  const arrow = (kind, from, to) => add(picture, "line", {class: `arrow${kind}${[from, to].includes(current) ? " current" : ""}`,
    x1: x(from), y1: y(from.row), x2: x(to), y2: y(to.row)});
  for (const moment of rows.slice(0, last)) {
    if (moment.what === "fault") {
      const begin = Math.max(0, y(moment.row)), end = Math.min(height, y(moment.end?.row ?? rows.length));
      const place = nodes.includes(moment.node) ? {x: x(moment) - 6, width: 12} : {x: MARGIN - 8, width: 8};
      if (end > begin) add(picture, "rect", {class: "fault", ...place, y: begin, height: end - begin});
    } else if (moment.what === "local" && isInRows(moment.cause) && x(moment.cause) !== x(moment)) {
      if (moment.row >= first) arrow(" within", moment.cause, moment);
    } else if (moment.what === "sent" && isInRows(moment.arrival) && moment.arrival.row > moment.row) {
      if (moment.arrival.row >= first) arrow("", moment, moment.arrival);
    } else if (moment.what === "sent" && moment.row >= first) {
      add(picture, "line", {class: isLost(moment) ? "arrow lost" : "arrow", x1: x(moment), y1: y(moment.row),
        x2: (x(moment) + x({node: moment.peer})) / 2, y2: y(moment.row) + ROW / 2});
    }
  }

  const longest = nodes.reduce((a, b) => (widthOf(a) < widthOf(b) ? b : a), "");
  const placeX = MARGIN + lane * lanes.length + GAP, placeRoom = Math.min(widthOf(`${longest} → ${longest}`) + 1, 0.2 * width);
  const textX = placeX + placeRoom + GAP;
  for (const moment of visible) {
    const at = {y: y(moment.row) + 4}, isBold = ["fault", "event", "misdeed", "violation"].includes(moment.what);
    if (moment.at_us !== rows[moment.row - 1]?.at_us) add(picture, "text", {class: "time", x: 6, ...at}, timeOf(moment));
    if (nodes.includes(moment.node) && moment.what !== "received") {
      const size = moment.what === "store" ? 7 : 5; // a commit is a square, and all else a dot
      add(picture, "rect", {class: `mark ${moment.what}`, x: x(moment) - size / 2, y: y(moment.row) - size / 2, width: size, height: size, rx: size === 5 ? 3 : 0});
    }
    add(picture, "text", {class: "place", x: placeX, ...at}, fitted(placeOf(moment), placeRoom));
    add(picture, "text", {class: moment.what + (moment.note || isLost(moment) ? " struck" : ""), x: textX, ...at}, fitted(withShortHashes(textOf(moment)), width - textX - 4, isBold));
  }
  if (current) band("current", current.row);
}

// Makes a moment the current one, or the next one that is shown, and scrolls to it.
function stepTo(row) {
  current = rows[Math.max(0, Math.min(row, rows.length - 1))];
  byId("position").textContent = `row ${current ? current.row + 1 : 0} of ${rows.length}`;
  byId("detail").textContent = current ? `${timeOf(current)} ${placeOf(current)}  ${textOf(current, true)}` : "";
  byId("cause").disabled = !current?.cause;
  byId("arrival").disabled = !current?.arrival;
  if (current) main.scrollTop = Math.min(Math.max(main.scrollTop, (current.row + 2) * ROW - main.clientHeight), current.row * ROW);
  showStores(current);
  draw();
}

// Chooses the rows anew, and stays at a moment or as near to it as they allow.
function select(moment = current) {
  rows = trace.moments.filter(isShown);
  lanes = lanesOf(rows);
  drawLaneTitles(laneWidth());
  let next = 0; // a moment that is not shown lies at the next row that is
  for (const one of trace.moments) one.row = rows[next] === one ? next++ : next;
  byId("length").style.height = `${Math.max(main.clientHeight, (rows.length + 1) * ROW)}px`;
  stepTo(moment?.row ?? rows.length);
}

// Steps to a moment, and clears the filters that hide it.
function reveal(moment) {
  if (!moment) return;
  if (isInRows(moment)) return stepTo(moment.row);
  if (!moment.is_cause) byId("brief").checked = false;
  if (!isShown(moment)) {
    byId("filter").value = "";
    byId("commits").checked = true;
    byId("own").checked ||= moment.own;
  }
  select(moment);
}

const blamed = trace.moments.filter((moment) => moment.evidence);
const steps = {
  first: {key: "Home", take: () => stepTo(0)},
  back: {key: "ArrowUp", take: () => stepTo(current.row - 1)},
  next: {key: "ArrowDown", take: () => stepTo(current.row + 1)},
  last: {key: "End", take: () => stepTo(rows.length)},
  cause: {key: "ArrowLeft", take: () => reveal(current.cause)},
  blamed: {key: "Enter", take: () => reveal(blamed.find((moment) => moment.row > current.row) ?? blamed[0])},
  arrival: {key: "ArrowRight", take: () => reveal(current.arrival)},
};
for (const [id, {take}] of Object.entries(steps)) byId(id).onclick = () => current && take();
document.onkeydown = (event) => {
  const id = Object.keys(steps).find((id) => steps[id].key === event.key);
  if (!id || event.target.type === "search" || (event.key === "Enter" && event.target.closest("button, summary")) || event.altKey || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  byId(id).click();
};
byId("picture").onclick = (event) => {
  if (getSelection().isCollapsed) stepTo(Math.round((event.clientY - main.getBoundingClientRect().top + main.scrollTop) / ROW) - 1);
};

document.title = byId("title").textContent = trace.title;
byId("problem").textContent = withShortHashes(trace.problem);
byId("explanation").textContent = trace.explanation;
byId("story").textContent = trace.story.join("\n");
byId("story-box").hidden = trace.story.length === 0;
byId("story-box").ontoggle = () => select();
byId("count").textContent = trace.is_cut ? "The run is cut: its earliest rows are missing." : "";
byId("brief").checked = Boolean(trace.moments.at(-1)?.is_cause);
const causing = new Set(trace.moments.filter((moment) => moment.engine && moment.is_cause).map((moment) => trace.engines[moment.engine]));
byId("engines").checked = new Set([...causing].map((engine) => engine.node)).size < causing.size; // a node has several
byId("own").checked = trace.moments.every((moment) => moment.own || !MESSAGES.includes(moment.what)); // nothing else to show
byId("brief-label").hidden = !byId("brief").checked;
byId("stores").hidden = byId("keys-label").hidden = stores.length === 0;
for (const id of ["brief", "engines", "filter", "own", "commits"]) byId(id).oninput = () => select();
byId("keys").oninput = () => showStores(current);
main.onscroll = draw;
window.onresize = () => select();
byId("blamed").hidden = blamed.length === 0;
// The faulty step usually lies at or before the first row that the check blames, which may be far from the failure.
select(blamed[0]);
if (blamed.length > 0) main.scrollTop = blamed[0].row * ROW - 0.7 * main.clientHeight;
draw();
