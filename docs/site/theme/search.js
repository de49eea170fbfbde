// Searches the manual and the API reference. The theme's own search takes the `::` and `--` of names for operators, ignores
// words such as "who" and "may", and from version 9 on starts from files only with a script from another host.
// This one scans the entries of search_index.js, which scripts/docs writes, and ranks them by BM25.
"use strict";
{
  const site = new URL(".", document.currentScript.src);
  const results_max = 30;
  // Words that readers bring along, and the manual's words for them.
  const synonyms = {authorisation: "access control", permissions: "access control", pubsub: "topic", sharding: "resharding"};

  const toggle = document.getElementById("__search"), dialog = document.querySelector(".md-search");
  const input = dialog.querySelector("input"), list = dialog.querySelector("ol"), status = dialog.querySelector("[role=status]");

  // Makes American and British spelling equal. Keeps the length of English text, so that positions hold in the original.
  const folded = text => text.toLowerCase().replace(/(?<=\w{3})iz(?=e|ation|ing)/g, "is");
  const escaped = text => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
  const count = (pattern, text) => text.match(pattern)?.length || 0;

  // Returns the words of a query. A name such as `hanse::node` or `--no-passphrase` is one word, without brackets after it.
  function words_of(query) {
    const words = folded(query).replace(/^how (do i|can i|to) /, "").split(/[\s"'`,?<>]+/).map(word => word.replace(/\(.*|\.$/, "")).filter(word => /\w/.test(word));
    return words.flatMap(word => Object.hasOwn(synonyms, word) ? synonyms[word].split(" ") : [word]);
  }

  // Matches the words that begin like this one, so that "calls" finds "call" and "caller". A hyphen between letters also
  // matches a space, so that "access-control" finds "access control".
  function pattern_of(word) {
    const stem = word.replace(/(?<=^[a-z]{4,})(ing|ed|es|(?<!s)s|e|y)$/, "");
    return `(?<![a-z0-9])${escaped(stem).replace(/(?<=[a-z])-(?=[a-z])/g, "[- ]")}` + (stem.length < 3 && /^[a-z]+$/.test(stem) ? "\\b" : "\\w*");
  }

  // Returns the entries that match, best first, and of each page of the manual only the best.
  function ranked(entries, query) {
    const words = words_of(query), patterns = words.map(word => new RegExp(pattern_of(word), "g"));
    const phrase = new RegExp(words.map(pattern_of).join(" "), "g"), name = words.join(" "), is_code = /::|\(|_/.test(query);
    const matches = entries.map(entry => ({entry, counts: patterns.map(pattern =>
      count(pattern, entry.folded_text) / entry.weight + 4 * count(pattern, entry.folded_title) + count(pattern, entry.folded_page))}));
    const rarities = patterns.map((_, i) => Math.log(1 + entries.length / (1 + matches.filter(match => match.counts[i] > 0).length)));
    const saturated = times => times / (times + 1.2), total = rarities.reduce((a, b) => a + b, 0);
    const share = (counts, value_of) => counts.reduce((sum, times, i) => sum + rarities[i] * value_of(times), 0) / total;
    const pages = new Map();
    for (const {entry, counts} of matches) {
      const found = share(counts, Math.sign);
      if (!(found > .6)) continue; // a question may have a word or two that the answer lacks
      let score = share(counts, saturated) * found;
      if (words.length > 1) score += saturated(count(phrase, entry.folded_text) + 4 * count(phrase, entry.folded_title)) / 2;
      if (entry.folded_title === name || entry.folded_title === name.replaceAll("-", " ") ||
          entry.folded_title.endsWith("::" + name)) score += 1 / entry.folded_title.split("::").length;
      if (entry.is_api) score *= is_code ? 1.25 : .5;
      else if (!entry.location.includes("#")) score *= 1.3; // the start of a page says what the page is about
      if (entry.location.startsWith("guide/")) score *= 1.25; // a guide shows how, and links to the rest
      const key = entry.is_api ? entry.location : entry.location.split("#")[0];
      if (score > (pages.get(key)?.score || 0)) pages.set(key, {entry, score});
    }
    return [...pages.values()].sort((a, b) => b.score - a.score).map(page => page.entry);
  }

  function add(parent, tag, properties) { return parent.appendChild(Object.assign(document.createElement(tag), properties)); }

  // Adds the part of the entry's text around the query, and marks the query's words in it.
  function add_excerpt(parent, entry, words) {
    const any = new RegExp(words.map(pattern_of).join("|"), "g"), at_phrase = entry.folded_text.search(words.map(pattern_of).join(" "));
    const start = entry.text.lastIndexOf(" ", (at_phrase >= 0 ? at_phrase : entry.folded_text.search(any)) - 60) + 1;
    const text = entry.text.slice(start, start + 200), paragraph = add(parent, "p", {textContent: start > 0 ? "… " : ""});
    let done = 0;
    for (const match of folded(text).matchAll(any)) {
      paragraph.append(text.slice(done, match.index));
      done = match.index + match[0].length;
      add(paragraph, "mark", {textContent: text.slice(match.index, done)});
    }
    paragraph.append(text.slice(done) + (start + text.length < entry.text.length ? " …" : ""));
  }

  // Loads the index when a reader first searches, because it is as large as the manual.
  let loading;
  const load = () => loading ||= new Promise((onload, onerror) => add(document.head, "script", {onload, onerror, src: site + "search_index.js"}))
    .then(() => search_index.map(entry => ({...entry, is_api: entry.location.startsWith("api/"), weight: .5 + entry.text.length / 2000,
      folded_text: folded(entry.text), folded_title: folded(entry.title), folded_page: folded(entry.page)})));

  async function show_results() {
    if (!loading) status.textContent = "Loading the index";
    const entries = await load().catch(() => null);
    if (!entries) return status.textContent = "The site's file search_index.js could not be loaded. Reload this page.";
    const words = words_of(input.value), found = words.length > 0 ? ranked(entries, input.value) : [];
    const amount = found.length > results_max ? `the best ${results_max} of ${found.length}` : found.length || "none";
    status.textContent = words.length === 0 ? "Type to start searching" : `Results for ${input.value}: ${amount}`;
    list.replaceChildren();
    for (const entry of found.slice(0, results_max)) {
      const link = add(add(list, "li", {className: "md-search-result__item"}), "a", {className: "md-search-result__link", href: site + entry.location});
      const part = entry.location.startsWith("reference/") ? ["Reference"] : []; // a guide may have the same title
      add(link, "h2", {textContent: [...new Set([...part, entry.page, entry.title])].join(" › ")});
      add_excerpt(link, entry, words);
    }
  }

  function set_open(is_open) { if (toggle.checked !== is_open) toggle.click(); }

  toggle.addEventListener("change", () => toggle.checked ? input.focus() : input.blur());
  input.addEventListener("focus", () => { set_open(true); show_results(); });
  input.addEventListener("input", show_results);
  input.form.addEventListener("submit", event => { event.preventDefault(); list.querySelector("a")?.click(); });
  list.addEventListener("click", () => set_open(false)); // a result on this page loads no other
  dialog.addEventListener("focusout", event => { if (event.relatedTarget?.matches("a, button") && !dialog.contains(event.relatedTarget)) set_open(false); });
  document.addEventListener("keydown", event => {
    const step = {ArrowDown: 1, ArrowUp: -1}[event.key], stops = [input, ...list.querySelectorAll("a")];
    if (toggle.checked && event.key === "Escape") set_open(false);
    else if (toggle.checked && step) stops[stops.indexOf(document.activeElement) + step]?.focus();
    else if (event.key === "/" && event.target !== input && !event.ctrlKey && !event.metaKey) input.focus();
    else return;
    event.preventDefault();
  });
}
