// The values of a node's domains: reads, writes that wait until the node may write, and watches that wait for a change.
//
// A write takes effect at once. If a commit of values is under way, the write shares the next one with those that
// follow, and also their signatures.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/domains/domain_shell.hpp"
#include "hanse/actors/domains/internal/member_domains.hpp"

namespace hanse {

namespace {

std::optional<std::string> text_value_of(const membership_protocol& membership, const std::string& key) {
  const auto value = membership.value_of(key);
  if (!value) return std::nullopt;
  return std::string{as_text(*value)};
}

} // namespace

/// Changes are numbered from the time in microseconds, so cursors from before a restart are recognised.
domain_shell::domain_values& domain_shell::values_of(const identity& domain) {
  return values_.try_emplace(domain, domain_values{value_index{core_->services->now_us(), node().value_memory()}})
      .first->second;
}

void domain_shell::note_value(const domain_change& change) {
  if (!internal::is_about_value(change)) return;
  const auto& [key, value] = std::get<value_changed>(change.what);
  auto& values = values_of(change.domain);
  values.index.changed(std::get<std::string>(key), value.has_value());
  values.has_changed = true;
}

expected<const membership_protocol*> domain_shell::readable(const identity& domain) {
  const auto* membership = node().membership(domain);
  HANSE_CHECK(node().check_history(domain));
  const bool is_entering = node().is_entering(domain);
  if (!membership && is_entering) return error{errc::in_doubt, "this node is still joining that domain; try again"};
  if (!membership || (membership->was_member(node().self()) && !is_entering))
    return error{errc::not_found, "this node is not in that domain"};
  return membership;
}

expected<std::string> domain_shell::get_value(const identity& domain, const std::string& key) {
  HANSE_TRY(const auto* const membership, readable(domain));
  if (auto value = text_value_of(*membership, key)) return *std::move(value);
  return error{errc::not_found, "the domain has no value for the key \"" + key.substr(0, map_text_max) + "\""};
}

expected<key_page> domain_shell::list_keys(const key_query& query) {
  HANSE_CHECK(readable(query.domain));
  perform_gathered(); // the index learns of keys from the effects
  while (node().has_unreported_changes(query.domain)) {
    domain_effects out;
    node().tick(now(), out);
    perform(std::move(out));
  }
  return values_of(query.domain).index.keys(query);
}

caf::result<void> domain_shell::write_value(const identity& domain, value_change change, std::uint32_t wait_ms) {
  if (const auto membership = readable(domain); !membership && !node().is_entering(domain))
    return to_caf(membership.error());
  auto& writes = values_of(domain).writes;
  if (writes.size() >= domain_waiting_max)
    return to_caf(error{errc::queue_full, "too many writes wait in this domain"});
  auto promise = self_->make_response_promise<void>();
  const auto number = ++last_waiting_;
  writes.emplace(number, waiting_write{std::move(change), promise});
  serve_values();
  if (writes.contains(number))
    self_->run_delayed(std::chrono::milliseconds{wait_ms}, [this, domain, number] {
      std::string why = node().is_entering(domain) ? "this node is still joining that domain; try again"
                                                   : "other members have not confirmed this node's newest block yet";
      if (const auto known = node().check_history(domain); !known) why = known.error().detail;
      if (auto late = values_of(domain).writes.extract(number))
        late.mapped().promise.deliver(to_caf(error{errc::timed_out, "nothing was written: " + why}));
    });
  return promise;
}

expected<unit> domain_shell::gather_change(const identity& domain, const value_change& change, domain_effects& out) {
  const auto& [key, value] = change;
  return node().gather(domain, key, value ? std::optional{to_bytes(*value)} : std::nullopt, now(), out);
}

expected<unit> domain_shell::change_value(const identity& domain, const value_change& change) {
  domain_effects out;
  auto done = gather_change(domain, change, out);
  ++unstored_changes_;
  perform(std::move(out));
  answer_after_commit({});
  return done;
}

void domain_shell::gather_write(const identity& domain, waiting_write w) {
  if (const auto done = gather_change(domain, w.change, gathered_effects_); !done)
    return w.promise.deliver(to_caf(done.error()));
  gathered_writers_.push_back(std::move(w.promise));
  if (gathered_writers_.size() >= gathered_writes_max) perform_gathered();
}

void domain_shell::perform_gathered() {
  if (!gathered_effects_.empty() || !gathered_writers_.empty()) perform({});
}

/// Ends one of the `unstored_changes_`, and lets the writes that have gathered meanwhile commit.
void domain_shell::answer_after_commit(std::vector<caf::typed_response_promise<void>> writers) {
  const auto waiting = std::make_shared<decltype(writers)>(std::move(writers));
  compat::request(self_, core_->store, caf::infinite, write_atom_v, std::vector<record>{}) // after the values' records
      .then(
          [this, waiting] {
            for (auto& writer : *waiting) writer.deliver();
            if (--unstored_changes_ == 0) perform_gathered();
          },
          [waiting](const caf::error& why) { // the store stops the node
            for (auto& writer : *waiting) writer.deliver(why);
          });
}

/// A node that is still joining has seen no changes yet.
expected<change_page> domain_shell::changes(const change_query& query) {
  const auto membership = readable(query.domain);
  if (membership.code() == errc::in_doubt) return change_page{{}, query.since};
  if (!membership) return membership.error();
  return values_of(query.domain).index.changes(query, [&membership](const auto& key) {
    return text_value_of(**membership, key);
  });
}

caf::result<change_page> domain_shell::watch_values(change_query query) {
  auto page = changes(query);
  if (!page || !page->changes.empty() || query.wait_ms == 0) return answer_of(std::move(page));
  auto& watches = values_of(query.domain).watches;
  if (watches.size() >= domain_waiting_max)
    return to_caf(error{errc::queue_full, "too many watches wait in this domain"});
  query.since = page->next;
  auto promise = self_->make_response_promise<change_page>();
  const auto number = ++last_waiting_;
  auto timer = self_->run_delayed(std::chrono::milliseconds{query.wait_ms}, [this, domain = query.domain, number] {
    if (auto late = values_of(domain).watches.extract(number))
      late.mapped().promise.deliver(change_page{{}, late.mapped().query.since});
  });
  watches.emplace(number, waiting_watch{std::move(query), promise, std::move(timer)});
  return promise;
}

/// Whether a write would fail now, but may succeed later.
bool domain_shell::must_wait(const identity& domain) {
  const auto* membership = node().membership(domain);
  return node().is_entering(domain) || (membership && !membership->may_write());
}

/// Programs go on in a successor that has inherited. A watch gets an empty page, and asks again.
void domain_shell::pass_readers_on(domain_values& values, const identity& heir) {
  values.heir = heir;
  values_of(heir).index.succeed(values.index);
  for (auto& [number, watch] : std::exchange(values.watches, {})) {
    watch.timer.dispose();
    watch.promise.deliver(change_page{{}, watch.query.since});
  }
}

/// Performs the writes that have become possible, and answers the watches whose values have changed.
void domain_shell::serve_values() {
  if (std::exchange(serves_values_, true)) return; // a write leads here again
  for (auto& [domain, values] : values_) {
    if (const auto heir = node().present_of(domain); heir != domain && heir != values.heir)
      pass_readers_on(values, heir);
    while (!values.writes.empty() && !must_wait(domain))
      gather_write(domain, std::move(values.writes.extract(values.writes.begin()).mapped()));
    if (unstored_changes_ == 0) perform_gathered();
    if (!std::exchange(values.has_changed, false)) continue;
    for (auto i = values.watches.begin(); i != values.watches.end();) {
      auto& watch = i->second;
      auto page = changes(watch.query);
      if (page && page->changes.empty()) {
        watch.query.since = page->next;
        ++i;
        continue;
      }
      watch.timer.dispose();
      if (page)
        watch.promise.deliver(*std::move(page));
      else
        watch.promise.deliver(to_caf(page.error()));
      i = values.watches.erase(i);
    }
  }
  serves_values_ = false;
}

} // namespace hanse
