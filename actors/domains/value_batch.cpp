// See internal/value_batch.hpp.
#include "hanse/actors/domains/internal/value_batch.hpp"

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/actors/base/errors.hpp"

namespace hanse::internal {

namespace {

constexpr std::size_t value_round_max = 1024; ///< writes under way; more: CAF searches longer for each answer

struct value_batch : std::enable_shared_from_this<value_batch> {
  caf::event_based_actor* self = nullptr;
  domain_actor domains;
  identity domain;
  std::vector<value_change> changes;
  std::uint32_t wait_ms = 0;
  std::function<void(const expected<unit>&)> done;
  std::size_t sent = 0, answered = 0;
  expected<unit> outcome = ok();

  /// A round begins only when the one before has succeeded, so that a domain that refuses gets few writes.
  void begin_round() {
    if (!outcome || sent == changes.size()) return done(outcome);
    for (const auto end = std::min(changes.size(), sent + value_round_max); sent < end; ++sent)
      compat::request(self, domains, caf::infinite, write_value_atom_v, domain, changes[sent], wait_ms)
          .then([batch = shared_from_this()] { batch->count_answer(); },
                [batch = shared_from_this(), index = sent](const caf::error& why) {
                  batch->note_failure(index, to_hanse(why));
                  batch->count_answer();
                });
  }

  void note_failure(std::size_t index, const error& why) {
    if (!outcome) return;
    outcome = error{why.code, "the key \"" + changes[index].key.substr(0, map_text_max) + "\": " + why.detail};
  }

  void count_answer() {
    if (++answered == sent) begin_round();
  }
};

} // namespace

void write_values(caf::event_based_actor* self, const domain_actor& domains, const identity& domain,
                  std::vector<value_change> changes, std::uint32_t wait_ms,
                  std::function<void(const expected<unit>&)> done) {
  const auto batch = std::make_shared<value_batch>();
  batch->self = self;
  batch->domains = domains;
  batch->domain = domain;
  batch->changes = std::move(changes);
  batch->wait_ms = wait_ms;
  batch->done = std::move(done);
  batch->begin_round();
}

} // namespace hanse::internal
