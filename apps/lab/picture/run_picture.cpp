#include "hanse/lab/picture/run_picture.hpp"

namespace hanse::sim {

moment_number run_picture::add(moment m) {
  constexpr std::size_t moments_max = 1'000'000; // about 400 MB; with fewer, a long run loses an early failure
  m.at_us = now_us();
  changes_ += m.changes.size();
  moments_.push_back(std::move(m));
  for (; moments_.size() > 1 && moments_.size() + changes_ > moments_max; moments_.pop_front(), ++first_)
    changes_ -= moments_.front().changes.size();
  return first_ + static_cast<moment_number>(moments_.size() - 1);
}

moment* run_picture::find(moment_number number) {
  return number < first_ ? nullptr : &moments_[number - first_];
}

moment_number run_picture::add_call(const std::string& node, std::string text) {
  const auto call = add({moment_kind::call, node, std::move(text)});
  on_call(call);
  return call;
}

void run_picture::add_answer(moment_number call, std::string text) {
  const auto* asked = find(call);
  if (!asked) return;
  const auto answer = add({.kind = moment_kind::answer,
                           .node = asked->node,
                           .text = std::move(text),
                           .cause = asked->arrival != 0 ? asked->arrival : call});
  if (auto* still = find(call)) still->arrival = answer;
}

void run_picture::fail(blame why) {
  if (!failure_ || why.at_us < failure_->at_us) failure_ = std::move(why);
}

} // namespace hanse::sim
