// A model of pipelined Fast-HotStuff (Jalalzai, Niu and Feng 2020), in which the Twins paper (Bano et al. 2021) reports
// a flaw of safety. A certificate commits the parent of its block, even if views lie between the two. With the
// parameter `consecutive`, it does so only if none do.
//
// A block carries its ancestors, so no replica has to fetch one.
#include <hanse/actors/durable.hpp>
#include <hanse/actors/plugin.hpp>
#include <hanse/actors/signed.hpp>

#include <algorithm>
#include <map>

namespace fast_hotstuff {

using view_t = std::uint64_t;

struct block {
  static constexpr auto signed_as = "block";
  view_t view = 0, parent_view = 0;
  std::vector<std::uint32_t> payloads; ///< of its ancestors, then its own
  HANSE_FIELDS(view, parent_view, payloads)
};

using quorum_certificate = std::optional<hanse::certificate<block>>; ///< none: of the genesis block

struct view_report {
  static constexpr auto signed_as = "new view";
  view_t view = 0;
  quorum_certificate high_qc;
  HANSE_FIELDS(view, high_qc)
};

using aggregated_qc = std::vector<hanse::signed_value<view_report>>;

struct proposal {
  view_t view = 0;
  std::uint32_t payload = 0;
  quorum_certificate qc;
  aggregated_qc agg_qc; ///< empty unless the last view has failed
  HANSE_FIELDS(view, payload, qc, agg_qc)
};

class replica {
public:
  static constexpr auto protocol = "fast-hotstuff/1.0";

  struct parameters {
    bool consecutive = false;
    HANSE_FIELDS(consecutive)
  };

  replica(hanse::durable_context context, parameters p) : context_(std::move(context)), parameters_(p) {
    std::vector<hanse::identity> ids;
    for (const auto& [name, id] : context_.peers()) ids.push_back(id);
    replicas_ = *hanse::signer_group::quorum_of(ids);
    enter(view());
  }

  void propose(const proposal& p) {
    if (hanse::caller().id == primary(p.view) && p.view >= view() && is_valid(p.qc) && is_safe(p)) accept(p);
  }

  void vote(const hanse::signed_value<block>& v) {
    auto& votes = votes_.try_emplace(v->view, replicas_, chain).first->second;
    if (const auto qc = votes.add(v)) lead(v->view + 1, qc, {});
  }

  void new_view(const hanse::signed_value<view_report>& m) {
    auto& all = new_views_.try_emplace(m->view, replicas_, chain).first->second;
    if (is_valid(m->high_qc)) all.add(m);
    if (all.has_quorum()) lead(m->view, highest_of(all.votes()), all.votes());
  }

  HANSE_METHODS(propose, vote, new_view)

private:
  static constexpr auto chain = "fast-hotstuff";
  static constexpr std::chrono::milliseconds timeout{100};

  static block block_of(const quorum_certificate& qc) { return qc ? qc->value() : block{}; }
  static quorum_certificate highest_of(const aggregated_qc& all) {
    return std::ranges::max(all, {}, [](const auto& m) { return block_of(m->high_qc).view; })->high_qc;
  }

  view_t view() const { return store_.get<view_t>("view", 0); }
  quorum_certificate high_qc() const { return store_.get<hanse::certificate<block>>("high_qc"); }
  const hanse::identity& primary(view_t v) const { return replicas_.members()[v % replicas_.members().size()]; }
  bool is_valid(const quorum_certificate& qc) const { return !qc || qc->is_by(replicas_, chain); }

  hanse::remote<replica> at(const hanse::identity& id) const {
    return context_.remote<replica>(id, {.reliable = false});
  }

  void enter(view_t v) {
    store_.put("view", v);
    context_.start(time_out(v));
  }

  hanse::task<> time_out(view_t v) {
    co_await hanse::sleep_for(timeout);
    if (v != view()) co_return;
    enter(v + 1);
    at(primary(v + 1)).new_view(context_.sign(view_report{v + 1, high_qc()}, chain)).send();
  }

  void lead(view_t v, const quorum_certificate& qc, const aggregated_qc& agg_qc) {
    if (primary(v) != context_.self() || v < view()) return;
    const proposal p{v, static_cast<std::uint32_t>(context_.random().next_u64()), qc, agg_qc};
    context_.event(agg_qc.empty() ? "certified" : "view_changed", {{"view", v}});
    for (const auto& id : replicas_.members())
      if (id != context_.self()) at(id).propose(p).send();
    accept(p);
  }

  /// A block extends that of the view before, or the highest certified block that a quorum of new views reports.
  bool is_safe(const proposal& p) const {
    if (p.agg_qc.empty()) return p.view == block_of(p.qc).view + 1;
    hanse::collector<view_report> all{replicas_, chain};
    for (const auto& m : p.agg_qc)
      if (m->view == p.view && is_valid(m->high_qc)) all.add(m);
    return all.has_quorum() && block_of(p.qc).view == block_of(highest_of(all.votes())).view;
  }

  void accept(const proposal& p) {
    const auto parent = block_of(p.qc);
    if (parent.view > block_of(high_qc()).view) {
      store_.put("high_qc", *p.qc);
      if (!parameters_.consecutive || parent.view == parent.parent_view + 1) commit_ancestors(parent);
    }
    block b{p.view, parent.view, parent.payloads};
    b.payloads.push_back(p.payload);
    at(primary(p.view + 1)).vote(context_.sign(b, chain)).send();
    enter(p.view + 1);
  }

  void commit_ancestors(const block& b) {
    auto log = store_.get<std::vector<std::uint32_t>>("log", {});
    for (std::size_t i = 0; i + 1 < b.payloads.size(); ++i)
      if (i >= log.size() || log[i] != b.payloads[i])
        context_.event("commit", {{"height", i + 1}, {"block", b.payloads[i]}});
    log.assign(b.payloads.begin(), b.payloads.end() - 1);
    store_.put("log", log);
  }

  hanse::durable_context context_;
  hanse::engine_store store_ = context_.store();
  parameters parameters_;
  hanse::signer_group replicas_;
  std::map<view_t, hanse::collector<block>> votes_;
  std::map<view_t, hanse::collector<view_report>> new_views_;
};

} // namespace fast_hotstuff

HANSE_ENGINES(fast_hotstuff::replica)
