// A job service that counts words. Clients send jobs to the domain, a dispatcher passes each one on to the domain's
// workers, and jobs.json upgrades all of them under load. A project has one release in each build. This plug-in has
// two, so that the simulator can run both in one process.
#include <hanse/actors/plugin.hpp>

#include <sstream>

namespace jobs {

struct release_1_0 {
  static constexpr auto dispatcher_protocol = "jobs/1.0", worker_protocol = "job-worker/1.0";

  struct job {
    std::string text;
    HANSE_FIELDS(text)
    static bool counts(const std::string&) { return true; }
  };
};

struct release_1_1 {
  static constexpr auto dispatcher_protocol = "jobs/1.1", worker_protocol = "job-worker/1.1";

  struct job {
    std::string text;
    std::uint32_t letters_min = 0;
    HANSE_FIELDS(text)
    HANSE_OPTIONAL_FIELDS(letters_min) // new: the earlier release does not send it, and skips it
    bool counts(const std::string& word) const { return word.size() >= letters_min; }
  };
};

template <class Release>
struct worker {
  static constexpr auto protocol = Release::worker_protocol;

  std::int64_t work(const Release::job& job) const {
    std::int64_t words = 0;
    std::istringstream text{job.text};
    for (std::string word; text >> word;) words += job.counts(word) ? 1 : 0;
    return words;
  }
  HANSE_METHODS(work)
};

// A call to the domain goes to one worker. The node shares the calls, and avoids workers that are slow or gone.
template <class Release>
class dispatcher {
public:
  static constexpr auto protocol = Release::dispatcher_protocol;

  struct parameters {
    hanse::identity workers; // a domain
    HANSE_FIELDS(workers)
  };

  dispatcher(const hanse::engine_context& context, const parameters& given)
      : workers_(context.remote<worker<Release>>(given.workers)) {}

  hanse::deferred<std::int64_t> submit(const Release::job& job) const {
    return workers_.work(job).within(std::chrono::seconds{10});
  }
  HANSE_METHODS(submit)

private:
  hanse::remote<worker<Release>> workers_;
};

hanse::expected<hanse::unit> add_releases(hanse::engine_registry& registry) {
  HANSE_CHECK(registry.add<dispatcher<release_1_0>>("dispatcher-1.0"));
  HANSE_CHECK(registry.add<dispatcher<release_1_1>>("dispatcher-1.1"));
  HANSE_CHECK(registry.add<worker<release_1_0>>("worker-1.0"));
  return registry.add<worker<release_1_1>>("worker-1.1");
}

} // namespace jobs

HANSE_PLUGIN(hanse::no_type_ids, jobs::add_releases)
