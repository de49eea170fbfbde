// Puts the messages and stored values of a run into words, with the names of their handlers and fields.
//
// The names come from decoding a message, which verifies its signed values. That fills caches and counts as computing,
// so it would change the run. This class therefore keeps the bodies, and decodes them after the run.
#pragma once

#include "hanse/actors/engine/body.hpp"
#include "hanse/lab/picture/run_picture.hpp"
#include "hanse/lab/world/recorder/named_values.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse::test {

class body_names {
public:
  known_names known;

  void add_handlers(const identity& engine, std::span<const handler_types> handlers);

  /// `program` is any name that stays the same when the program starts again.
  void add_program_engine(const std::string& program, const identity& engine);
  void add_program_handler(const std::string& program, const std::string& handler, field_names arguments,
                           field_names results);

  /// These return a text that `complete` fills in. It is null or stays empty if the message cannot be read. `handler`
  /// is as in a call header.
  sim::shared_text name_later(const envelope& message);
  sim::shared_text name_later(const envelope& head, std::uint64_t handler, byte_view arguments);
  sim::shared_text name_stored_value(bytes value);

  /// Returns the texts of the messages that carry the scenario's work. The run must be over, and its signatures must
  /// still be valid.
  std::set<const std::string*> complete();

private:
  using message_name = std::pair<identity, message_id>; ///< the source and the id of a request

  enum class body_kind : std::uint8_t { call, stored_value, workload, topics, other_of_hanse };

  struct kept_body {
    std::shared_ptr<std::string> text = std::make_shared<std::string>();
    bytes arguments = {};
    identity source = {}, destination = {};
    message_kind kind = message_kind::tell;
    message_id id = 0, in_reply_to = 0;
    std::uint64_t handler = 0; ///< as in a call header
    body_kind form = body_kind::call;
  };

  struct program_handler {
    field_names arguments, results;
  };

  /// The handler that a call is for.
  struct called_handler {
    std::string name = {}; ///< its atom, or else the type of its first argument
    field_names arguments = {};
    const handler_types* types = nullptr;        ///< of an engine in C++
    const program_handler* of_program = nullptr; ///< otherwise
    bool is_name_sent = false;                   ///< as the first argument
  };

  sim::shared_text keep(kept_body body);
  called_handler handler_of(const kept_body& call) const;
  void name_call(const kept_body& call, std::map<message_name, called_handler>& requests);
  void name_answer(const kept_body& answer, const std::map<message_name, called_handler>& requests);
  bool name_message_of_hanse(const kept_body& message); ///< returns whether it carries work of the scenario

  std::map<identity, std::vector<handler_types>> handlers_;
  std::map<identity, std::string> programs_;
  std::map<std::pair<std::string, std::string>, program_handler> program_handlers_; ///< by program and name
  std::deque<kept_body> kept_;   ///< one that was dropped has no `text`
  std::deque<kept_body*> large_; ///< of `kept_`
  std::size_t kept_bytes_ = 0;
};

} // namespace hanse::test
