// How a step, a run or a search has ended, and how each output says so. Callers decide by `kind` and `place`, and never
// by the text.
#pragma once

#include "hanse/crypto/error.hpp"

#include <array>
#include <optional>

namespace hanse::app {

/// If several verdicts meet, the kind that comes later in this list counts.
enum class verdict_kind : std::uint8_t {
  passed,
  no_evidence,   ///< the run has left nothing to check
  could_not_run, ///< the check or the scenario is wrong, which says nothing about the engines
  failed,
  interrupted,
};

/// What the outputs make of a kind of verdict.
struct verdict_form {
  const char* name;  ///< in JSON, from which Python chooses its exception
  const char* word;  ///< in text
  const char* junit; ///< the element in a test case
  int exit_code;
};

constexpr verdict_form verdict_form_of(verdict_kind kind) {
  constexpr std::array<verdict_form, 5> forms{{{"passed", "ok", "system-out", 0},
                                               {"no_evidence", "INCONCLUSIVE", "error", 1},
                                               {"could_not_run", "COULD NOT RUN", "error", 1},
                                               {"failed", "FAILED", "failure", 1},
                                               {"interrupted", "INTERRUPTED", "error", 1}}};
  return forms.at(static_cast<std::size_t>(kind));
}

/// The error says why it has not passed. A plain error is a failure.
struct check_verdict : error {
  check_verdict() = default;
  explicit check_verdict(error why, verdict_kind is = verdict_kind::failed, std::string where = {})
      : error(std::move(why)), kind(is), place(std::move(where)) {}

  verdict_kind kind = verdict_kind::failed;
  std::string place;     ///< is equal for two failures of the same assertion, whatever their values and times are
  bool has_hung = false; ///< an engine has not returned
};

inline check_verdict failed_at(std::string place, error why) {
  return check_verdict{std::move(why), verdict_kind::failed, std::move(place)};
}

inline check_verdict no_evidence(const std::string& why, errc code = errc::not_found) {
  return check_verdict{{code, "inconclusive: " + why}, verdict_kind::no_evidence};
}

inline check_verdict could_not_run(error why) {
  return check_verdict{std::move(why), verdict_kind::could_not_run};
}

/// Holds the evidence if a check has passed, and its verdict if not. Use it like `expected`; HANSE_TRY works, too.
template <class T>
class [[nodiscard]] judged {
public:
  judged(const T& evidence) : evidence_(evidence) {}             // NOLINT: implicit like expected
  judged(T&& evidence) : evidence_(std::move(evidence)) {}       // NOLINT
  judged(check_verdict other) : verdict_(std::move(other)) {}    // NOLINT
  judged(hanse::error failure) : verdict_(std::move(failure)) {} // NOLINT
  judged(errc failure) : verdict_(hanse::error{failure}) {}      // NOLINT
  judged(const expected<T>& plain) : judged(plain ? judged{*plain} : judged{plain.error()}) {} // NOLINT

  bool has_value() const noexcept { return evidence_.has_value(); }
  explicit operator bool() const noexcept { return has_value(); }

  T& operator*() & { return evidence_.value(); }
  const T& operator*() const& { return evidence_.value(); }
  T&& operator*() && { return std::move(evidence_).value(); }
  T* operator->() { return &evidence_.value(); }
  const T* operator->() const { return &evidence_.value(); }

  verdict_kind kind() const noexcept { return has_value() ? verdict_kind::passed : verdict_.kind; }
  errc code() const noexcept { return verdict_.code; }

  /// Precondition: it has not passed.
  const check_verdict& error() const { return verdict_; }

private:
  std::optional<T> evidence_;
  check_verdict verdict_;
};

/// Why a run has no evidence that has checked nothing else.
inline constexpr const char* no_call_answered = "no call was answered";

} // namespace hanse::app
