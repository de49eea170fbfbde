// Draws the rows, and steps through them. Arrows stay between the lanes, and all labels stand in a column beside them, so
// no arrow can cross a label. Only the rows in the window are drawn, so that a hundred thousand rows scroll smoothly.
const main = document.querySelector("main");
const ROW = 17, MARGIN = 80, LANE_MAX = 100, GAP = 12; // pixels
const OLD_VALUE_MAX = 40; // characters; a longer value before a commit is shown only below the picture
const EVENT_SHARE = 0.3; // of the summary's rows; with more, engine events crowd out messages
const EVENTS_MIN = 3; // rows that they get although faults then lack room
const MESSAGES = ["sent", "lost", "refused", "local", "call", "answer"];
let rows = [], current; // the moments that are shown, and the one that the reader has stepped to

// Returns the engine events that have led to the failure, and the moments of the best ranks that fit into the window
// beside them, each message with its arrivals.
function briefMoments() {
  const room = Math.floor(main.clientHeight / ROW) - 1, needed = ranked.filter((moment) => moment.rank === 0 || moment.what === "fault").length;
  const chosen = new Set(leading.slice(0, Math.max(EVENTS_MIN, Math.min(EVENT_SHARE * room, room - needed))));
  for (const moment of ranked.filter(isShown)) {
    const first = moment.begin ?? moment;
    const group = (first.what === "sent" ? [first, ...first.ends] : [first, moment]).filter((one) => !chosen.has(one));
    if (chosen.size + group.length > room && moment.rank > 0) break;
    for (const one of group) chosen.add(one);
  }
  return trace.moments.filter((moment) => chosen.has(moment));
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
  if (moment.what === "store") return byId("commits").checked;
  if (moment.what === "commit") return byId("commits").checked && byId("own").checked; // with the node's own records
  if (moment.what === "received") return moment.begin !== undefined && isShown(moment.begin);
  if (!MESSAGES.includes(moment.what)) return true;
  return (byId("own").checked || !moment.own) && moment.text.includes(byId("filter").value);
}

const timeOf = (moment) => `${(moment.at_us / 1e6).toFixed(3)} s`;

function placeOf(moment) {
  if (moment.what === "received") return `${moment.node} ← ${moment.begin.node}`;
  if (moment.what === "sent" || moment.what === "lost") return `${moment.node} → ${moment.peer}`;
  return lanes.includes(moment.node) ? moment.node : "";
}

const copyOf = (sent) => (sent.copy ? `copy ${sent.copy} of ${sent.text}` : sent.text);

function textOf(moment, isWhole) {
  if (moment.what === "received") return `gets ${copyOf(moment.begin)}`;
  if (moment.what === "sent" && moment.ends.length === 0 && isWhole)
    return `${copyOf(moment)} (${moment.arrives_later ? "it arrives after the failure" : "it has not arrived"})`;
  if (moment.message?.hold === moment) return `${moment.text}: ${moment.message.text}`;
  if (moment.what !== "store") return copyOf(moment);
  const changes = changesInWords(moment, (value) => isWhole || withShortHashes(value).length <= OLD_VALUE_MAX);
  return `${moment.store.engine} ${moment.text || "commits"}` + (isWhole ? `\n${changes.join("\n")}` : `  ${changes.join(";  ")}`);
}

// Names the lanes. A name that is wider than its lane stands upright, and lanes that are too narrow for that stay unnamed.
function drawLaneTitles(x, lane) {
  const widest = Math.max(0, ...lanes.map((node) => widthOf(node, true))), isUpright = widest > lane - 4;
  const marked = !isUpright && faulty.size > 0, height = isUpright ? Math.min(widest, 80) + 10 : marked ? 32 : 22;
  const titles = byId("lanes"), every = Math.ceil(13 / lane);
  titles.replaceChildren();
  titles.setAttribute("height", height);
  for (const node of lanes.filter((_, index) => index % every === 0)) {
    const place = isUpright ? {transform: `translate(${x(node) + 4} ${height - 4}) rotate(-90)`} : {x: x(node), y: 15, "text-anchor": "middle"};
    add(titles, "text", faulty.has(node) ? {class: "fault", ...place} : place, isUpright ? fitted(node, 80, true) : node);
    if (marked && faulty.has(node)) add(titles, "text", {class: "fault", ...place, y: 27}, "faulty");
  }
}

const laneWidth = () => Math.min(LANE_MAX, (0.3 * main.clientWidth) / Math.max(1, lanes.length));
const xOfLane = (lane) => (node) => MARGIN + lane * (Math.max(0, lanes.indexOf(node)) + 0.5);

function draw() {
  const picture = byId("picture"), width = main.clientWidth, height = main.clientHeight, top = main.scrollTop;
  const lane = laneWidth(), x = xOfLane(lane), y = (row) => (row + 1) * ROW - top;
  const first = Math.max(0, Math.floor(top / ROW) - 1), last = first + Math.ceil(height / ROW) + 1, visible = rows.slice(first, last);
  const band = (name, row) => add(picture, "rect", {class: name, x: 1, width: width - 2, y: y(row) - ROW / 2, height: ROW});
  picture.replaceChildren();
  picture.setAttribute("height", height);
  for (const moment of visible) if (moment.evidence || moment.row % 2) band(moment.evidence ? "evidence" : "stripe", moment.row);
  for (const node of lanes) add(picture, "line", {class: "lane", x1: x(node), x2: x(node), y1: 0, y2: height});
  for (const moment of rows.slice(0, last)) {
    const from = {x1: x(moment.node), y1: y(moment.row)};
    if (moment.what === "fault") {
      const begin = Math.max(0, from.y1), end = Math.min(height, y(moment.ends[0]?.row ?? rows.length));
      const place = lanes.includes(moment.node) ? {x: from.x1 - 6, width: 12} : {x: MARGIN - 8, width: 8};
      if (end > begin) add(picture, "rect", {class: "fault", ...place, y: begin, height: end - begin});
    } else if (moment.what === "sent" && moment.ends.length > 0) {
      for (const end of moment.ends.filter((end) => end.row >= first))
        add(picture, "line", {class: [moment, end].includes(current) ? "arrow current" : "arrow", ...from, x2: x(end.node), y2: y(end.row)});
    } else if (moment.message?.hold === moment && moment.message.row > moment.row) {
      add(picture, "line", {class: "held", ...from, x2: from.x1, y2: y(moment.message.row)});
    } else if (moment.what === "sent" && moment.row >= first) {
      add(picture, "line", {class: moment.arrives_later ? "arrow" : "arrow lost", ...from, x2: (from.x1 + x(moment.peer)) / 2, y2: from.y1 + ROW / 2});
    }
  }
  const longest = lanes.reduce((a, b) => (widthOf(a) < widthOf(b) ? b : a), "");
  const placeX = MARGIN + lane * lanes.length + GAP, placeRoom = Math.min(widthOf(`${longest} → ${longest}`) + 1, 0.2 * width);
  const textX = placeX + placeRoom + GAP;
  for (const moment of visible) {
    const at = {y: y(moment.row) + 4}, isBold = ["fault", "event", "misdeed", "violation"].includes(moment.what);
    if (moment.at_us !== rows[moment.row - 1]?.at_us) add(picture, "text", {class: "time", x: 6, ...at}, timeOf(moment));
    if (lanes.includes(moment.node) && moment.what !== "received") {
      const size = moment.what === "store" ? 7 : 5; // a commit is a square, and all else a dot
      add(picture, "rect", {class: `mark ${moment.what}`, x: x(moment.node) - size / 2, y: y(moment.row) - size / 2, width: size, height: size, rx: size === 5 ? 3 : 0});
    }
    add(picture, "text", {class: "place", x: placeX, ...at}, fitted(placeOf(moment), placeRoom));
    add(picture, "text", {class: moment.what, x: textX, ...at}, fitted(withShortHashes(textOf(moment)), width - textX - 4, isBold));
  }
  if (current) band("current", current.row);
}

// Makes a moment the current one, or the next one that is shown, and scrolls to it.
function stepTo(row) {
  current = rows[Math.max(0, Math.min(row, rows.length - 1))];
  byId("position").textContent = `row ${current ? current.row + 1 : 0} of ${rows.length}`;
  byId("detail").textContent = current ? `${timeOf(current)} ${placeOf(current)}  ${textOf(current, true)}` : "";
  byId("cause").disabled = !(current?.cause ?? current?.lastInput);
  byId("arrival").disabled = !arrivalOf(current);
  if (current) main.scrollTop = Math.min(Math.max(main.scrollTop, (current.row + 2) * ROW - main.clientHeight), current.row * ROW);
  showStores(current);
  draw();
}

// Chooses the rows anew, and stays at a moment or as near to it as they allow.
function select(moment = current) {
  drawLaneTitles(xOfLane(laneWidth()), laneWidth());
  rows = byId("brief").checked ? briefMoments() : trace.moments.filter(isShown);
  let next = 0; // a moment that is not shown lies at the next row that is
  for (const one of trace.moments) one.row = rows[next] === one ? next++ : next;
  byId("length").style.height = `${Math.max(main.clientHeight, (rows.length + 1) * ROW)}px`;
  stepTo(moment?.row ?? rows.length);
}

// Steps to a moment, and clears the filters that hide it.
function reveal(moment) {
  if (!moment) return;
  if (rows[moment.row] === moment) return stepTo(moment.row);
  byId("brief").checked = false;
  if (!isShown(moment)) {
    byId("filter").value = "";
    byId("commits").checked = true;
  }
  select(moment);
}

const steps = {
  first: {key: "Home", take: () => stepTo(0)},
  back: {key: "ArrowUp", take: () => stepTo(current.row - 1)},
  next: {key: "ArrowDown", take: () => stepTo(current.row + 1)},
  last: {key: "End", take: () => stepTo(rows.length)},
  cause: {key: "ArrowLeft", take: () => reveal(current.cause ?? current.lastInput)},
  arrival: {key: "ArrowRight", take: () => reveal(arrivalOf(current))},
};
for (const [id, {take}] of Object.entries(steps)) byId(id).onclick = () => current && take();
document.onkeydown = (event) => {
  const id = Object.keys(steps).find((id) => steps[id].key === event.key);
  if (!id || event.target.type === "search" || event.altKey || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  byId(id).click();
};
byId("picture").onclick = (event) => {
  if (getSelection().isCollapsed) stepTo(Math.round((event.clientY - main.getBoundingClientRect().top + main.scrollTop) / ROW) - 1);
};

document.title = byId("title").textContent = trace.title;
byId("problem").textContent = withShortHashes(trace.problem);
byId("explanation").textContent = trace.explanation;
byId("count").textContent = trace.dropped ? `The run is cut: its ${trace.dropped} earliest rows are missing.` : "";
byId("brief").checked = Boolean(trace.problem);
byId("own").checked = trace.moments.every((moment) => moment.own || !MESSAGES.includes(moment.what)); // nothing else to show
byId("brief-label").hidden = !trace.problem;
byId("stores").hidden = byId("keys-label").hidden = stores.size === 0;
for (const id of ["brief", "filter", "own", "commits"]) byId(id).oninput = () => select();
byId("keys").oninput = () => showStores(current);
main.onscroll = draw;
window.onresize = () => select();
select();
