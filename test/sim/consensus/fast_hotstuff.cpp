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
};

using vote = hanse::signed_value<block>;
using quorum_certificate = std::optional<hanse::certificate<block>>; ///< none: of the genesis block

struct new_view {
  static constexpr auto signed_as = "new view";
  view_t view = 0;
  quorum_certificate high_qc;
};

using aggregated_qc = std::vector<hanse::signed_value<new_view>>;

struct proposal {
  view_t view = 0;
  std::uint32_t payload = 0;
  quorum_certificate qc;
  aggregated_qc agg_qc; ///< empty unless the last view has failed
};

template <class Inspector>
bool inspect(Inspector& f, block& x) {
  return f.object(x).fields(f.field("view", x.view), f.field("parent_view", x.parent_view),
                            f.field("payloads", x.payloads));
}

template <class Inspector>
bool inspect(Inspector& f, new_view& x) {
  return f.object(x).fields(f.field("view", x.view), f.field("high_qc", x.high_qc));
}

template <class Inspector>
bool inspect(Inspector& f, proposal& x) {
  return f.object(x).fields(f.field("view", x.view), f.field("payload", x.payload), f.field("qc", x.qc),
                            f.field("agg_qc", x.agg_qc));
}

} // namespace fast_hotstuff

CAF_BEGIN_TYPE_ID_BLOCK(fast_hotstuff_types, caf::first_custom_type_id + 1550)
CAF_ADD_TYPE_ID(fast_hotstuff_types, (fast_hotstuff::proposal))
CAF_ADD_TYPE_ID(fast_hotstuff_types, (fast_hotstuff::vote))
CAF_ADD_TYPE_ID(fast_hotstuff_types, (hanse::signed_value<fast_hotstuff::new_view>))
CAF_ADD_ATOM(fast_hotstuff_types, fast_hotstuff, propose_atom)
CAF_ADD_ATOM(fast_hotstuff_types, fast_hotstuff, vote_atom)
CAF_ADD_ATOM(fast_hotstuff_types, fast_hotstuff, new_view_atom)
CAF_END_TYPE_ID_BLOCK(fast_hotstuff_types)

namespace fast_hotstuff {
using replica_actor = caf::typed_actor<caf::result<void>(propose_atom, proposal), caf::result<void>(vote_atom, vote),
                                       caf::result<void>(new_view_atom, hanse::signed_value<new_view>)>;
} // namespace fast_hotstuff

HANSE_PROTOCOL(fast_hotstuff::replica_actor, "fast-hotstuff/1.0")

namespace fast_hotstuff {

class replica {
public:
  struct parameters {
    bool consecutive = false;

    template <class Inspector>
    friend bool inspect(Inspector& f, parameters& x) {
      return f.object(x).fields(f.field("consecutive", x.consecutive));
    }
  };

  replica(replica_actor::pointer self, hanse::durable_context context, parameters p)
      : self_(self), context_(std::move(context)), parameters_(p) {
    std::vector<hanse::identity> ids;
    for (const auto& [name, id] : context_.peers()) ids.push_back(id);
    replicas_ = *hanse::signer_group::quorum_of(ids);
  }

  replica_actor::behavior_type make_behavior() {
    enter(view());
    return {
        [this](propose_atom, const proposal& p) { on_proposal(p); },
        [this](vote_atom, const vote& v) {
          auto& votes = votes_.try_emplace(v->view, replicas_, chain).first->second;
          if (const auto qc = votes.add(v)) propose(v->view + 1, qc, {});
        },
        [this](new_view_atom, const hanse::signed_value<new_view>& m) {
          auto& all = new_views_.try_emplace(m->view, replicas_, chain).first->second;
          if (is_valid(m->high_qc)) all.add(m);
          if (all.has_quorum()) propose(m->view, highest_of(all.votes()), all.votes());
        },
    };
  }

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

  template <class... Ts>
  void send(const hanse::identity& to, const Ts&... message) {
    hanse::compat::send(self_, context_.remote<replica_actor>(to, {.reliable = false}), message...);
  }

  void enter(view_t v) {
    store_.put("view", v);
    self_->run_delayed(timeout, [this, v] {
      if (v != view()) return;
      enter(v + 1);
      send(primary(v + 1), new_view_atom_v, context_.sign(new_view{v + 1, high_qc()}, chain));
    });
  }

  void propose(view_t v, const quorum_certificate& qc, const aggregated_qc& agg_qc) {
    if (primary(v) != context_.self() || v < view()) return;
    const proposal p{v, static_cast<std::uint32_t>(context_.random().next_u64()), qc, agg_qc};
    context_.event(agg_qc.empty() ? "certified" : "view_changed", {{"view", v}});
    for (const auto& id : replicas_.members())
      if (id != context_.self()) send(id, propose_atom_v, p);
    accept(p);
  }

  void on_proposal(const proposal& p) {
    if (hanse::caller(self_).id == primary(p.view) && p.view >= view() && is_valid(p.qc) && is_safe(p)) accept(p);
  }

  /// A block extends that of the view before, or the highest certified block that a quorum of new views reports.
  bool is_safe(const proposal& p) const {
    if (p.agg_qc.empty()) return p.view == block_of(p.qc).view + 1;
    hanse::collector<new_view> all{replicas_, chain};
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
    send(primary(p.view + 1), vote_atom_v, context_.sign(b, chain));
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

  replica_actor::pointer self_;
  hanse::durable_context context_;
  hanse::engine_store store_ = context_.store();
  parameters parameters_;
  hanse::signer_group replicas_;
  std::map<view_t, hanse::collector<block>> votes_;
  std::map<view_t, hanse::collector<new_view>> new_views_;
};

} // namespace fast_hotstuff

HANSE_PLUGIN(caf::id_block::fast_hotstuff_types, [](hanse::engine_registry& registry) {
  return registry.add<fast_hotstuff::replica_actor, fast_hotstuff::replica>("fast-hotstuff");
})
