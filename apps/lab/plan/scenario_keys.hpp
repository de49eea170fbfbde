// All keys of a scenario with their limits. The code that reads, writes and checks scenarios visits this list, so a new
// key needs one line here.
#pragma once

#include "hanse/lab/plan/fault_type.hpp"

#include "hanse/protocols/topics/topic_event.hpp"

#include <concepts>

namespace hanse::sim {

/// `U` is `T` or `const T`.
template <class U, class T>
concept some = std::same_as<std::remove_const_t<U>, T>;

inline constexpr std::uint32_t per_minute_max = 60'000; ///< one per millisecond
inline constexpr time_ms latency_max_ms = 60'000;

// A visitor has these functions:
//   number(key, value, least, most)
//   range(key, from, to, least, most)   [from, to], or one number for both
//   latency(key, path)                  optional: a range that may have fractions
//   name(key, text)                     a name that this part defines or refers to
//   group(key, text)                    the name of a group of nodes, or "*" for all
//   key(key, value)                     text, flag, enumeration value, list, or another part

void visit_keys(auto& v, some<node_group> auto& g) {
  v.name("name", g.name);
  v.number("count", g.count, 1, bare_nodes_max);
  v.key("region", g.region);
  v.key("site", g.site);
}

void visit_keys(auto& v, some<site_matrix> auto& m) {
  v.key("round_trip_ms", m.round_trip_ms);
  v.key("one_way_ms", m.one_way_ms);
}

void visit_keys(auto& v, some<sim_path> auto& p) {
  if constexpr (requires { v.latency("", p); })
    v.latency("latency_ms", p);
  else
    v.range("latency_ms", p.latency_min, p.latency_max, 0, latency_max_ms);
  v.number("loss_permille", p.loss_permille, 0, 1000);
  v.number("bytes_per_second", p.bytes_per_second, 0, std::uint64_t{1} << 40);
  v.number("spike_permille", p.spike_permille, 0, 1000);
  v.number("spike_ms", p.spike_ms, 0, 60'000);
  v.number("split_permille", p.split_permille, 0, 1000);
}

void visit_keys(auto& v, some<link_rule> auto& l) {
  v.group("from", l.from);
  v.group("to", l.to);
  v.key("keep", l.keeps);
  visit_keys(v, l.path);
}

void visit_keys(auto& v, some<period> auto& p) {
  v.number("from_ms", p.from_ms, 0, duration_max_ms);
  v.number("to_ms", p.to_ms, 0, duration_max_ms);
}

void visit_keys(auto& v, some<workload_rule> auto& w) {
  const auto is = [&w](auto... kinds) { return ((w.what == kinds) || ...); };
  v.key("do", w.what);
  v.group("from", w.from);
  v.number("per_minute", w.per_minute, 0, per_minute_max);
  if (is(work_kind::send, work_kind::promote, work_kind::expel)) v.group("to", w.to);
  if (is(work_kind::publish)) v.name("topic", w.topic);
  if (is(work_kind::send, work_kind::publish)) {
    const auto most = is(work_kind::publish) ? event_body_max : body_size_max;
    v.range("body_bytes", w.body_bytes.min, w.body_bytes.max, 8, most);
    v.number("reliable_permille", w.reliable_permille, 0, 1000);
  }
  if (is(work_kind::send)) {
    v.number("destinations", w.destinations, 0, nodes_max);
    v.number("ttl_ms", w.ttl_ms, 1, ttl_max_ms);
    v.number("reply_permille", w.reply_permille, 0, 1000);
  }
  if (is(work_kind::leave)) v.range("away_ms", w.away_ms.min, w.away_ms.max, 0, duration_max_ms);
  visit_keys(v, w.when);
}

void visit_keys(auto& v, some<fault_rule> auto& f) {
  v.key("do", f.what);
  const auto timing = type_of(f.what).timing;
  const auto may_follow_events = timing == fault_timing::moments;
  v.key("from", f.from);
  v.key("to", f.to);
  if (may_follow_events) {
    v.key("on", f.on);
    v.range("after_ms", f.after_ms.min, f.after_ms.max, 0, duration_max_ms);
  }
  v.number("permille", f.permille, 0, !f.on.empty() || f.what == fault_kind::loss ? 1000 : 500);
  if (timing == fault_timing::share) {
    v.key("protocol", f.protocol);
    v.key("handler", f.handler);
  }
  v.number("per_minute", f.per_minute, 0, per_minute_max);
  v.key("at_ms", f.at_ms);
  v.range("length_ms", f.length_ms.min, f.length_ms.max, 0,
          f.what == fault_kind::sleep ? sleep_max_ms : duration_max_ms);
  if (f.what == fault_kind::partition) v.key("mode", f.mode);
  if (hits_engines(f.what)) v.key("engine", f.engine);
  if (f.what == fault_kind::slow) v.number("each_ms", f.each_ms, 1, duration_max_ms);
  if (f.what == fault_kind::byzantine) {
    v.key("behaviour", f.behaviour);
    v.number("count", f.count, 1, nodes_max);
  }
  if (f.what == fault_kind::faulty) {
    v.number("count", f.count, 0, nodes_max);
    v.key("ways", f.ways);
    v.key("handler", f.handler);
    v.key("round", f.round);
    v.number("rounds", f.rounds, 1, 1000);
    v.key("stays", f.stays);
  }
  if (type_of(f.what).name == asynchrony_name) v.number("late_ms", f.late_ms, 0, 60'000);
  if (type_of(f.what).name == churn_name) {
    v.number("session_ms", f.session_ms, 0, duration_max_ms);
    v.key("distribution", f.distribution);
    v.number("shape_permille", f.shape_permille, 0, 10'000);
  }
  visit_keys(v, f.when);
}

void visit_keys(auto& v, some<domain_rule> auto& d) {
  v.key("name", d.name);
  v.group("members", d.members);
  v.number("introducers", d.introducers, 1, nodes_max);
  v.key("psk", d.psk);
  v.range("enter_ms", d.enter_ms.min, d.enter_ms.max, 0, duration_max_ms);
  v.key("dissemination", d.dissemination);
  v.key("parameters", d.parameters);
}

void visit_keys(auto& v, some<topic_rule> auto& t) {
  v.name("name", t.name);
  v.group("subscribers", t.subscribers);
  v.number("history", t.history, 0, 1024);
}

void visit_keys(auto& v, some<computing_costs> auto& c) {
  v.number("sign_us", c.sign_us, 0, 1'000'000);
  v.number("verify_us", c.verify_us, 0, 1'000'000);
  v.number("message_us", c.message_us, 0, 1'000'000);
  v.number("kibibyte_us", c.kibibyte_us, 0, 1'000'000);
  v.number("commit_us", c.commit_us, 0, 1'000'000);
}

void visit_keys(auto& v, some<scenario> auto& s) {
  v.key("name", s.name);
  v.key("nodes", s.groups);
  v.number("duration_ms", s.duration_ms, 1, duration_max_ms);
  v.number("converge_ms", s.converge_ms, 1, duration_max_ms);
  v.number("crash_within_ms", s.crash_within_ms, 0, duration_max_ms);
  v.number("contacts", s.contacts, 0, nodes_max);
  v.key("gossip", s.gossip);
  v.key("strangers", s.strangers);
  v.key("signatures", s.signatures);
  v.key("links", s.links);
  v.key("sites", s.sites);
  v.key("domain", s.domain);
  v.key("topics", s.topics);
  v.key("workload", s.workload);
  v.key("faults", s.faults);
  v.key("expect", s.expect);
  v.key("computing", s.computing);
  v.number("workers", s.workers, 0, 1024);
  v.key("limits", s.limits);
  v.key("fidelity", s.fidelity);
}

} // namespace hanse::sim
