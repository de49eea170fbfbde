// A job service in two releases. Both have the same names in different namespaces, as two builds of a program would.
#pragma once

#include "hanse/actors/hanse.hpp"

#include <map>
#include <optional>
#include <variant>

namespace first {

struct job {
  std::string text;
};
template <class Inspector>
bool inspect(Inspector& f, job& x) {
  return f.object(x).fields(f.field("text", x.text));
}

struct receipt {
  std::string text;
};
template <class Inspector>
bool inspect(Inspector& f, receipt& x) {
  return f.object(x).fields(f.field("text", x.text));
}

} // namespace first

namespace second {

struct job {
  std::string text;
  std::int32_t priority = 5;
};
template <class Inspector>
bool inspect(Inspector& f, job& x) {
  return f.object(x).fields(f.field("text", x.text), f.field("priority", x.priority).fallback(5));
}

struct receipt {
  std::string text;
  std::optional<std::vector<std::string>> notes = {};
};
template <class Inspector>
bool inspect(Inspector& f, receipt& x) {
  return f.object(x).fields(f.field("text", x.text), f.field("notes", x.notes));
}

/// Begins like a job.
struct complaint {
  std::string text, reason;
};
template <class Inspector>
bool inspect(Inspector& f, complaint& x) {
  return f.object(x).fields(f.field("text", x.text), f.field("reason", x.reason));
}

/// Has a field of each kind, and refuses its own default value.
struct plan {
  std::string name;
  hanse::identity owner;
  std::vector<std::byte> input;
  std::map<std::string, std::pair<double, bool>> costs;
  std::vector<plan> steps;
  std::variant<std::int32_t, complaint> goal;
};
template <class Inspector>
bool inspect(Inspector& f, plan& x) {
  const auto is_set = [](const std::string& name) { return !name.empty(); };
  return f.object(x).fields(f.field("name", x.name).invariant(is_set), f.field("owner", x.owner),
                            f.field("input", x.input), f.field("costs", x.costs), f.field("steps", x.steps),
                            f.field("goal", x.goal));
}

} // namespace second

CAF_BEGIN_TYPE_ID_BLOCK(job_releases, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(job_releases, (first::job))
CAF_ADD_TYPE_ID(job_releases, (first::receipt))
CAF_ADD_TYPE_ID(job_releases, (second::job))
CAF_ADD_TYPE_ID(job_releases, (second::receipt))
CAF_ADD_TYPE_ID(job_releases, (second::complaint))
CAF_ADD_TYPE_ID(job_releases, (second::plan))
CAF_END_TYPE_ID_BLOCK(job_releases)

namespace first {

using worker_actor = caf::typed_actor<caf::result<receipt>(job)>;
using counting_actor = worker_actor::extend_with<caf::typed_actor<caf::result<std::int32_t>(caf::get_atom)>>;

struct worker {
  worker(worker_actor::pointer, std::vector<std::string>* done) : done(done) {}
  worker_actor::behavior_type make_behavior() {
    return {[this](const job& j) { return receipt{done->emplace_back(j.text)}; }};
  }
  std::vector<std::string>* done;
};

} // namespace first

namespace second {

using worker_actor = caf::typed_actor<caf::result<receipt>(job), caf::result<void>(complaint)>;

struct worker {
  worker(worker_actor::pointer, std::vector<std::string>* done) : done(done) {}
  worker_actor::behavior_type make_behavior() {
    return {
        [this](const job& j) { return receipt{done->emplace_back(j.text), {{std::to_string(j.priority)}}}; },
        [this](const complaint& c) { done->push_back(c.reason); },
    };
  }
  std::vector<std::string>* done;
};

} // namespace second

HANSE_PROTOCOL(first::worker_actor, "jobs/1.0")
HANSE_PROTOCOL(first::counting_actor, "counted-jobs/1.0")
HANSE_PROTOCOL(second::worker_actor, "jobs/1.1")
