// Reads the trace, finds out which moments belong together, and ranks them by how much they explain the failure.
const byId = (id) => document.getElementById(id);
const trace = JSON.parse(byId("data").textContent);
const RESPONSE_US = 30000; // a step that comes later than this after a message is taken for one of a timer
const RELEASE_US = 1000; // a step that comes this soon after a commit has waited for it
const COMPARED_MAX = 4; // inputs, and texts of each; with more, the page takes longer to open
trace.moments.forEach((moment, index) => (moment.index = index));

// A twin, such as node2', gets a lane beside its node.
const twins = new Set(trace.moments.map((moment) => moment.node).filter((name) => name.endsWith("'")));
const lanes = trace.nodes.flatMap((node) => [node, ...[...twins].filter((twin) => twin.replace(/'+$/, "") === node)]);

// Gives each moment that ends something, such as the arrival of a message, the moment that began it.
const begun = new Map();
for (const moment of trace.moments) {
  const key = `${moment.key} ${moment.node.replace(/'+$/, "")}`;
  if (moment.what === "sent" || moment.what === "fault") moment.ends = [];
  if (moment.what === "fault") begun.set(key, moment);
  if (moment.what === "recovery") moment.begin = begun.get(key);
  if (moment.what === "received") moment.begin = trace.moments[moment.sent_at];
  if (moment.what === "received" && moment.begin) moment.own = moment.begin.own;
  moment.begin?.ends.push(moment);
}

// A misdeed is drawn in the lane of its node, and leads to the message that it has changed or delayed.
const faulty = new Set(twins), lastMisdeed = new Map();
for (const moment of trace.moments) {
  const route = [moment.held_us ?? moment.at_us, moment.node, moment.peer].join();
  if (moment.what === "fault" && moment.key === "faulty") faulty.add((moment.node = moment.text.split(" ")[1]));
  if (moment.what === "recovery" && moment.begin) moment.node = moment.begin.node;
  if (moment.what === "misdeed") lastMisdeed.set(`${route} ${moment.text.split(" ")[0]}`, moment);
  const misdeed = moment.what === "sent" && lastMisdeed.get(`${route} ${moment.label || "message"}`);
  if (misdeed) misdeed.message = moment;
  if (misdeed && "held_us" in moment) moment.hold = misdeed;
}

const arrivalOf = (moment) => (moment?.what === "sent" ? moment : moment?.message)?.ends[0];
const laneTitle = (node) => (faulty.has(node) ? `${node} (faulty)` : node);

// Returns the message or call that has probably led to a step. Of those that came to its node just before, that is the one
// with the most texts that the step repeats, and among equals the last.
function likelyInput(step, inputs) {
  const words = step.changes?.map(([key, , after]) => `${key} ${after}`).join() ?? step.text;
  const score = (input) => input.quoted.filter((text) => words.includes(text)).length;
  const recent = inputs.filter((input) => step.at_us - input.at_us <= RESPONSE_US);
  return recent.reduce((best, input) => (score(input) >= score(best) ? input : best), recent[0]);
}

// Gives each step of an engine its likely cause: the commit that has released it, or else a message or call.
const lastInputs = new Map(), lastCommit = new Map();
for (const moment of trace.moments.filter((moment) => !moment.own)) {
  const inputs = lastInputs.get(moment.node) ?? [], commit = lastCommit.get(moment.node);
  const isEffect = ["sent", "event", "answer", "local", "misdeed"].includes(moment.what);
  if (moment.what === "received") moment.cause = moment.begin;
  else if (moment.hold) moment.cause = moment.hold;
  else if (isEffect && moment.at_us - commit?.at_us < RELEASE_US) moment.cause = commit;
  else if (isEffect || moment.what === "store") moment.cause = likelyInput(moment, inputs);
  if (isEffect) moment.lastInput = inputs.at(-1);
  if (moment.what === "store") lastCommit.set(moment.node, moment);
  if (!["received", "call", "local"].includes(moment.what)) continue;
  const quoted = [...(moment.begin ?? moment).text.matchAll(/"([^"]*)"/g)].map((found) => found[1]);
  moment.quoted = quoted.filter((text) => text.length > 2).slice(0, COMPARED_MAX);
  lastInputs.set(moment.node, [...inputs.slice(1 - COMPARED_MAX), moment]);
}

// Ranks the moments by how much they explain the failure, from 0 for those that contradict each other. Then come the
// faults, the way of the contradicting values, what a node did around its crash, messages that were lost or late, and
// the causes of all these.
function rankMoments() {
  const rank = (moment, value) => {
    for (; moment && !(moment.rank <= value); moment = moment.cause) {
      moment.rank = value;
      value += moment.what === "store" ? 0.1 : 0.5;
    }
  };
  const steps = trace.moments.filter((moment) => !moment.own && moment.what !== "commit");
  const end_us = steps.at(-1).at_us, kinds = new Set();
  const age = (moment) => (end_us - moment.at_us) / (end_us + 1); // breaks ties in favour of the recent
  const isFirstOfKind = (moment, fate) => {
    const kind = [fate, moment.node, moment.peer, moment.label].join();
    return !kinds.has(kind) && kinds.add(kind);
  };
  // A long value with a digit, such as a hash, names one thing. So it can be followed from node to node.
  const namesIn = (moment) => moment.text.match(/\b(?=[a-z]*\d)[a-z\d]{8,}\b/gi) ?? [];
  const disputed = new Set(steps.filter((moment) => moment.evidence).flatMap(namesIn));
  const lastStep = new Map(), restarted = new Set();
  for (const moment of steps) {
    const {what, node} = moment, extra = age(moment);
    if (moment.evidence || what === "violation") rank(moment, 0);
    if (what === "fault" || what === "recovery") rank(moment, (what === "fault" ? 0.5 : 2) + extra);
    if (what === "event" && namesIn(moment).some((name) => disputed.has(name) && isFirstOfKind(moment, name))) rank(moment, 1);
    if (what === "misdeed" && faulty.has(node)) {
      const value = (isFirstOfKind({node}, moment.text.split(" ")[0]) ? 0.5 : 3) + extra;
      rank(moment, value);
      rank(moment.message, value);
    }
    if (moment.hold) rank(moment.ends[0] ?? moment, (isFirstOfKind(moment, "held") ? 1 : 2.5) + extra);
    if (what === "misdeed" && !moment.message && !faulty.has(node)) { // it is lost, or still held
      rank(moment, (isFirstOfKind(moment, moment.text) ? 2.5 : 6) + extra);
    }
    if (what === "fault" && moment.key !== "faulty" && lastStep.has(node)) rank(lastStep.get(node), 2.5 + extra);
    if (what === "recovery" && moment.key !== "faulty") restarted.add(node);
    if (what === "received" && restarted.delete(node)) rank(moment, 2.5 + extra);
    if (what === "store" && moment.text) rank(moment, 1); // a store that was set back
    if (what === "event") rank(moment, 4 + 4 * extra);
    if (what === "sent" || what === "event") lastStep.set(node, moment);
    if (what === "sent" && !(moment.ends[0]?.at_us - moment.at_us < 3 * RESPONSE_US) && end_us - moment.at_us > RESPONSE_US)
      rank(moment.ends[0] ?? moment, (isFirstOfKind(moment, "late") ? 3 : 6) + extra);
  }
  for (const moment of steps) moment.rank ??= 10 + age(moment);
  return steps.sort((a, b) => a.rank - b.rank);
}

// Returns the engine events that can have led to the failure, because messages lead from them to a contradicting moment.
// The last event of each name and node before such a moment comes first, then the one before it, and so on.
function leadingEvents() {
  const hasEvidence = trace.moments.some((moment) => moment.evidence && lanes.includes(moment.node));
  const reached = new Set(hasEvidence ? [] : lanes), heard = new Set(), later = new Map(), found = [];
  for (const moment of trace.moments.filter((moment) => !moment.own).reverse()) {
    if (moment.evidence || heard.has(moment)) reached.add(moment.node);
    if (moment.evidence) later.clear();
    if (!reached.has(moment.node) || moment.evidence) continue;
    if (moment.what === "received") heard.add(moment.begin);
    if (moment.what !== "event") continue;
    const kind = `${moment.node} ${moment.label}`, distance = later.get(kind) ?? 0;
    later.set(kind, distance + 1);
    found.push({moment, distance});
  }
  return found.sort((a, b) => a.distance - b.distance).map(({moment}) => moment);
}
const ranked = trace.problem ? rankMoments() : [], leading = trace.problem ? leadingEvents() : [];
