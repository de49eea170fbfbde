# Copies the Jolteon example from the folder FROM to the folder TO, and plants five bugs and a crash in the copy.
file(READ ${FROM}/jolteon.hpp text)

# plant(NAME RIGHT WRONG) replaces the expression RIGHT by WRONG in processes whose JOLTEON_BUG is NAME.
function(plant name right wrong)
  string(FIND "${text}" "${right}" first)
  string(FIND "${text}" "${right}" last REVERSE)
  if(first EQUAL -1 OR NOT first EQUAL last)
    message(FATAL_ERROR "jolteon.hpp does not have this text exactly once: ${right}")
  endif()
  string(REPLACE "${right}" "(is_planted(\"${name}\") ? ${wrong} : ${right})" text "${text}")
  set(text "${text}" PARENT_SCOPE)
endfunction()

plant(small_quorum "context_.committee<replica>({.reliable = false})"
  "context_.committee<replica>(with_small_quorum(context_.committee<replica>().members()), {.reliable = false})")
plant(two_votes "b->round <= voted_round_" "b->round < voted_round_")
plant(ignored_lock "round_of(b.qc) >= round_of(t->qc_high)" "true")
plant(unstored_vote [[store_.get<round_t>("voted_round", 0)]] "0")
plant(unchecked_round "b.round == round_of(b.qc) + 1" "true")
plant(dies [[store_.put("voted_round", r)]] "std::_Exit(3)")

file(WRITE ${TO}/jolteon.hpp [[
#include <hanse/actors/signed.hpp>

#include <cstdlib>
#include <string_view>

inline bool is_planted(std::string_view bug) {
  const char* chosen = std::getenv("JOLTEON_BUG");
  return chosen && chosen == bug;
}

inline hanse::signer_group with_small_quorum(const std::vector<hanse::identity>& ids) {
  return *hanse::signer_group::of(static_cast<std::uint32_t>(2 * ids.size() / 3), ids);
}
]] "${text}")
file(READ ${FROM}/jolteon_plugin.cpp plugin)
file(WRITE ${TO}/jolteon_plugin.cpp "${plugin}")
