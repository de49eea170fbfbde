// An engine that notes which numbered messages it has handled, in a plain and a durable form.
#pragma once

#include "hanse/actors/hanse.hpp"
#include "hanse/test/world.hpp"

#include <caf/typed_response_promise.hpp>

namespace tally {

using tally_actor = caf::typed_actor<caf::result<void>(std::int32_t, std::string)>;

} // namespace tally

HANSE_PROTOCOL(tally::tally_actor, "tally/1.0")

namespace tally {

struct work {
  std::vector<std::int32_t> handled;
  caf::timespan time_left = {}; ///< of the last request
  bool fails = false;
  std::chrono::milliseconds answers_after = {};
};

struct plain {
  plain(tally_actor::pointer self, work* done) : self(self), done(done) {}

  tally_actor::behavior_type make_behavior() {
    return {[this](std::int32_t number, const std::string&) -> caf::result<void> {
      done->handled.push_back(number);
      done->time_left = hanse::time_left(self);
      if (done->fails) return caf::make_error(caf::sec::runtime_error, "the database is away");
      if (done->answers_after.count() == 0) return {};
      auto promise = self->make_response_promise<void>();
      self->run_delayed(done->answers_after, [promise]() mutable { promise.deliver(); });
      return promise;
    }};
  }

  tally_actor::pointer self;
  work* done;
};

/// A message counts as handled when its turn has committed. Then the engine reports the event "handled".
struct durable {
  durable(tally_actor::pointer, hanse::durable_context context) : context(std::move(context)) {}

  tally_actor::behavior_type make_behavior() {
    return {[this](std::int32_t number, const std::string&) {
      context.store().put("last", number);
      context.event("handled");
    }};
  }

  hanse::durable_context context;
};

} // namespace tally
