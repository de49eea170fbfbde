// See ../committee.hpp.
#include "hanse/actors/committee.hpp"

#include <numeric>

namespace hanse {

namespace {

signer_group group_or_throw(expected<signer_group> made) {
  if (!made) throw std::invalid_argument{"these members make no quorum: " + to_string(made.error())};
  return *std::move(made);
}

/// An individual is a group of one, without a descriptor.
composite_descriptor top_level_of(const signer_group& group) {
  const auto found = group.descriptors().find(group.id());
  return found != group.descriptors().end() ? found->second : composite_descriptor{1, {{group.id(), 1}}};
}

std::uint64_t weight_of(const composite_descriptor& group) {
  return std::transform_reduce(group.members.begin(), group.members.end(), std::uint64_t{0}, std::plus{},
                               [](const composite_member& m) { return m.weight; });
}

} // namespace

signer_group internal::any_of(std::size_t count, const signer_group& group) {
  return group_or_throw(
      signer_group::of(static_cast<std::uint32_t>(std::min(count, signers_max + 1)), group.members()));
}

struct basic_committee::state {
  using targets = std::map<identity, std::shared_ptr<internal::handle_target>>;

  engine_context context;
  engine_interface interface;
  remote_options options;
  std::vector<identity> others;
  targets for_calls = {}, for_broadcasts = {}; ///< each is made at its first use

  const std::shared_ptr<internal::handle_target>& target_of(const identity& member, bool broadcasts) {
    auto& target = (broadcasts ? for_broadcasts : for_calls)[member];
    if (target) return target;
    auto own = options;
    own.broadcasts = broadcasts;
    const internal::handle_target::origin asked{context.core_, context.self(), member};
    return target =
               std::make_shared<internal::handle_target>(context.handle_to(interface, member, own), interface, asked);
  }
};

basic_committee::basic_committee(const engine_context& context, const engine_interface& interface, signer_group group,
                                 const remote_options& options)
    : group_(std::move(group)), state_(std::make_shared<state>(context, interface, options, members())) {
  if (members().empty()) throw std::invalid_argument{"a committee needs members; make its group with signer_group::of"};
  std::erase(state_->others, context.self());
}

const std::vector<identity>& basic_committee::others() const noexcept {
  return state_->others;
}

std::optional<std::size_t> basic_committee::place_of(const identity& engine) const noexcept {
  if (!contains(engine)) return std::nullopt;
  return std::ranges::lower_bound(members(), engine) - members().begin();
}

std::optional<std::size_t> basic_committee::place() const noexcept {
  return place_of(state_->context.self());
}

std::uint64_t basic_committee::quorum() const noexcept {
  const auto found = group_.descriptors().find(group_.id());
  return found != group_.descriptors().end() ? found->second.threshold : 1;
}

std::uint64_t basic_committee::faulty() const noexcept {
  return weight_of(top_level_of(group_)) - quorum();
}

void basic_committee::use_majority() {
  const auto top = top_level_of(group_);
  group_ =
      group_or_throw(signer_group::weighted(static_cast<std::uint32_t>(weight_of(top) / 2 + 1), top.members, {group_}));
}

std::shared_ptr<internal::handle_target> basic_committee::target_of(const identity& member) const {
  if (!contains(member)) throw std::out_of_range{to_short_string(member) + " is no member of this committee"};
  return state_->target_of(member, false);
}

void basic_committee::send_to_others(const caf::message& content) const {
  for (const auto& member : others()) internal::untyped_call{state_->target_of(member, true), content}.send();
}

internal::group_question basic_committee::question_of(caf::message content) const {
  return {state_->context.self(), group_, state_->interface, std::move(content), state_->options.protocol};
}

const std::shared_ptr<node_core>& basic_committee::core() const noexcept {
  return state_->context.core_;
}

} // namespace hanse
