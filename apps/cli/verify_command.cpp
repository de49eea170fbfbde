// hanse verify: checks a signed value or a certificate, and prints who signed what. Needs no running node.
#include "hanse/cli/request_command.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/domains/config/text_decoder.hpp"
#include "hanse/protocols/signed/evidence.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"

#include <unistd.h>

namespace hanse::app {
namespace {

struct verify_options {
  std::string file;
  std::optional<std::string> signer, context, type;
};

/// Reads the bytes of a file, which may also be written in hexadecimal, as the shell's commands print them.
expected<bytes> read_evidence_file(const std::string& name) {
  constexpr std::size_t size_max = 2 * message_size_max;
  unique_fd file;
  if (name != "-") {
    HANSE_TRY(file, open_file(name));
  }
  HANSE_TRY(const auto content, read_rest(name == "-" ? STDIN_FILENO : file.get(), size_max, name));
  if (content.starts_with('\x96')) return to_bytes(content); // an array of six
  std::string text;
  const auto is_text = decode_text(content, name, [&text](std::string_view part) { text += part; });
  const auto digits = without_spaces(text);
  auto decoded = from_hex(std::string_view{digits}.substr(digits.starts_with("0x") ? 2 : 0));
  return is_text && decoded ? *std::move(decoded) : to_bytes(content);
}

expected<evidence> verify_file(const verify_options& wanted) {
  HANSE_TRY(const auto wire, read_evidence_file(wanted.file));
  HANSE_TRY(auto proof, evidence::decode(wire, wanted.type));
  if (wanted.context && *wanted.context != proof.said().context)
    return error{errc::bad_value, "it was signed in the context \"" + proof.said().context + '"'};
  if (wanted.signer) {
    HANSE_TRY(const auto signer, identity::parse(*wanted.signer));
    if (signer != proof.signer()) return error{errc::wrong_signer, "it was signed by " + to_string(proof.signer())};
  }
  return proof;
}

/// A value with more parts than JSON may have is shown as bytes.
nlohmann::json signed_value_as_json(const bytes& value) {
  msgpack_writer body;
  body.array(1);
  body.raw(value);
  const auto list = body_to_json(body.view());
  return list ? list->at(0) : nlohmann::json{{"$bytes", to_hex(value)}};
}

void verify_evidence(command_context& c, const verify_options& options) {
  const auto proof = verify_file(options);
  if (!proof) return c.fail("verify " + options.file, proof.error());
  const auto& said = proof->said();
  const auto value = signed_value_as_json(said.value);
  std::vector<std::string> signers;
  for (const auto& id : proof->signers()) signers.push_back(to_string(id));
  const auto members = proof->group().members().size();
  const nlohmann::json answer{
      {"signer", to_string(proof->signer())}, {"type", said.type},  {"context", said.context}, {"value", value},
      {"hash", to_hex(proof->hash().view())}, {"members", members}, {"signers", signers}};
  c.print(answer, [&] {
    // Labels are printed as JSON, so that a signer cannot add lines to this report.
    c.out << "signer   " << to_string(proof->signer()) << "\ntype     " << answer["type"].dump() << "\ncontext  "
          << answer["context"].dump() << "\nvalue    " << value.dump() << '\n';
    if (proof->signer().kind() != identity_kind::composite) return;
    c.out << "signed by " << signers.size() << " of the group's " << members << " members:\n";
    for (const auto& id : signers) c.out << "  " << id << '\n';
  });
}

} // namespace

void add_verify_command(CLI::App& program, command_context& context) {
  auto [verify, v] = add_command(
      program, context, "verify", "Check a signed value or a certificate, and print who signed what", verify_evidence,
      "Needs no node. Anybody can make a group that signs anything, so say with --signer whom you expect.\n\n"
      "Example:\n  hanse verify deed.signed --signer hg1… --context 'land registry'");
  verify.add_option("FILE", v.file, "Its bytes, or these in hexadecimal; - is standard input")->required();
  verify.add_option("--signer", v.signer, "Fail unless this identity or group has signed it");
  verify.add_option("--context", v.context, "Fail unless it was signed in this context");
  verify.add_option("--type", v.type, "Fail unless it was signed as this type");
}

} // namespace hanse::app
