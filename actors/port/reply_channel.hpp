// How a call is answered: at once, in a session, or with the commit of a durable turn.
//
// An open request keeps the reply channel that leads back to its sender. So an answer always takes the way of its
// request, and the engine's host does not know which that is.
#pragma once

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/port/call_figures.hpp"
#include "hanse/protocols/routing/callee_end.hpp"
#include "hanse/protocols/routing/sender_numbers.hpp"

namespace hanse::internal {

class connection;
class reply_channel;

/// A message that its engine has got, and that waits for an answer or a result.
struct open_request : open_call {
  std::shared_ptr<reply_channel> replies = {};
  call_figures::of_handler* figures = nullptr; ///< null unless the message is for a handler
  bool needs_outcome = false;                  ///< as in `inbound`
  bool has_header = false;                     ///< so its answer may have one, too
  bool wants_types = false;                    ///< the caller does not know the types of the results
  bool may_stay_unread = false;                ///< a one-way message to a blocking actor: it gives up its credit early
  caf::strong_actor_ptr result_to = {};        ///< the sender of a one-way message that is delivered as a request
  bool withholds_error = false; ///< from `result_to`; it goes to the caller, as if there were no `result_to`
  std::function<expected<bytes>(byte_view)> sign = {}; ///< if set, makes the body of the answer from the results
  std::string_view handler = {}; ///< its name in the engine's rules, which the actors in the answer inherit
  bool is_only_copy = false;     ///< a one-way message that a durable engine has stored
  caf::actor_id callee = 0;      ///< the actor that has got the request; 0: the gateway answers it
};

/// Thread-safe.
class reply_channel {
public:
  /// What differs between the channels, and needs no code.
  struct limits {
    std::size_t answer_bytes_max = body_size_max; ///< a larger answer travels in pieces
    bool requests_expire = true;                  ///< false: the caller waits for as long as its connection lasts
    bool counts_bursts = false; ///< the id of a burst is its number of calls, for which its sender has been charged
  };

  virtual ~reply_channel() = default;

  /// Sends the answer to a request, with the homes of the actors that it names. Only a connection wants those.
  virtual void answer(post&& p, byte_view homes, compat::host_type* host) = 0;

  /// The engine has answered this request, but `answer` follows only when the pieces of the answer are stored.
  virtual void note_large_answer(const envelope& /* request */) {}

  /// Gives the stream of a reliable message its result.
  virtual void confirm(const stream_ref& message, errc result, compat::host_type* host) = 0;

  /// Returns the result for a one-way message whose handler has returned an error.
  virtual errc result_of(const caf::error& of_handler) const { return from_caf(of_handler).code; }

  /// Tells the sender that a message was refused, although it waits for neither an answer nor a result.
  virtual void refuse(const inbound&, const error& /* why */, compat::host_type*) {}

  /// Is called before the answer or result. `content` is empty if the actor had ended.
  virtual void note_handled(open_request&, const caf::message& /* content */) {}

  /// Whether the sender may go on although its messages still wait in a mailbox; see hanse::when_sent.
  virtual bool has_spare_capacity() const { return false; }

  const limits limit;
  connection* const through; ///< for the handles in its messages; it lives as long as this object

protected:
  reply_channel() : limit{}, through(nullptr) {}
  reply_channel(limits l, connection* c) : limit(l), through(c) {}
};

/// Answers with posts, at once.
class direct_replies : public reply_channel {
public:
  explicit direct_replies(std::shared_ptr<post_queue> posts) : posts_(std::move(posts)) {}

  void answer(post&& p, byte_view, compat::host_type* host) override { posts_->add(std::move(p), host); }
  void confirm(const stream_ref& message, errc result, compat::host_type* host) override {
    posts_->add(handled{message, result}, host);
  }

private:
  const std::shared_ptr<post_queue> posts_;
};

} // namespace hanse::internal
