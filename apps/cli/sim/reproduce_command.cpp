// hanse sim reproduce: repeats the experiments of papers with the protocol code that nodes run, and compares the
// results with the papers' figures. docs/guide/experiments.md names the source of each figure.
#include "hanse/cli/command.hpp"

#include "hanse/cli/sim/forked_runs.hpp"
#include "hanse/lab/figures/plots.hpp"
#include "hanse/lab/trials/lace_trial.hpp"
#include "hanse/lab/trials/overlay_trial.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <CLI/CLI.hpp>
#include <cmath>
#include <iomanip>
#include <nlohmann/json.hpp>
#include <sstream>

// No messages are lost in these experiments. They differ from the originals as follows.
//
// - hyparview: A node whose passive view is dead asks any member. Neighbours notice a failure at once, as when
//   connections break.
// - plumtree: We have read the paper's hops from its figures, to about one hop. The paper measures reliability right
//   after failures, so that figure is not compared with our mean.
//
// In the paper, a link joins the tree if the link would have saved 7 hops for one message. That rule deepens trees,
// because one sender's shortcut is a detour for most other senders. So Hanse asks for 3 hops in four messages in a row.
// The parameters `optimisation_hops=7` and `optimisation_payloads=1` select the paper's rule.

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

constexpr std::uint32_t stable_cycles = 50; ///< how long the papers on overlays let them settle before they measure

struct reproduce_arguments {
  std::string name;
  std::uint32_t nodes = 0; ///< 0: as many as in the original
  std::uint64_t seed = 1;
  std::uint32_t messages = 1000;
  std::string out = ".";
};

/// One row of the table. It is checked if there is an original, and if `depends_on_size` only with as many nodes.
struct figure {
  enum class rule { any_difference, worse, never }; ///< what makes the command fail

  std::string name;
  double ours = 0;
  std::optional<double> original = {};
  double tolerance = 0;
  bool depends_on_size = false;
  rule fails = rule::any_difference;
  bool less_is_better = false;
};

struct experiment {
  std::vector<figure> figures;
  std::string x_name, y_name;
  std::vector<plot_line> lines;
};

template <class F>
sim::message_spread mean_of(std::uint32_t messages, F send) {
  sim::message_spread sum;
  for (std::uint32_t i = 0; i < messages; ++i) {
    const sim::message_spread m = send();
    sum.reliability += m.reliability / messages;
    sum.redundancy += m.redundancy / messages;
    sum.last_hop += m.last_hop / messages;
  }
  return sum;
}

/// Calls `measure` for each share of failed nodes, in forked processes, so that no measurement changes the overlay for
/// another one. Two of them run at a time. They share the memory that they don't change.
expected<std::vector<sim::message_spread>> after_failures(const std::vector<double>& shares,
                                                          const std::function<sim::message_spread(double)>& measure) {
  const stop_event never;
  forked_runs runs{2, never, [] {}};
  std::vector<sim::message_spread> results;
  auto share = shares.begin();
  const auto next = [&]() -> forked_runs::work {
    if (share == shares.end()) return {};
    return [&measure, failed = *share++] {
      const auto m = measure(failed);
      return nlohmann::json::array({m.reliability, m.redundancy, m.last_hop});
    };
  };
  HANSE_CHECK(runs.run_all(next, [&](const forked_runs::result& figures) {
    if (figures) results.push_back({(*figures)[0], (*figures)[1], (*figures)[2]});
    return figures.has_value();
  }));
  if (results.size() == shares.size()) return results;
  return error{errc::io_error, "a copy of the simulation ended early; is there enough memory?"};
}

std::string after(double failed) {
  return " with " + std::to_string(std::lround(100 * failed)) + " % failed";
}

/// Table 1 and figure 2 of the paper.
expected<experiment> hyparview_experiment(const reproduce_arguments& a) {
  const std::vector<std::pair<double, double>> paper{{10, 100},  {20, 100},  {30, 100},  {40, 100},  {50, 100},
                                                     {60, 99.9}, {70, 99.9}, {80, 99.9}, {90, 99.7}, {95, 90.9}};
  sim::overlay_trial overlay{a.nodes, a.seed};
  overlay.run_cycles(stable_cycles);
  const auto shape = overlay.shape();
  const auto stable = mean_of(50, [&] { return overlay.flood(); });
  experiment e{{{"clustering coefficient", shape.clustering, 0.00092, 0.0003, true, figure::rule::worse, true},
                {"average shortest path", shape.path, 6.38542, 0.3, true},
                {"hops to the last delivery", stable.last_hop, 9.0, 1.0, true}},
               "failed nodes, %",
               "reliability, %",
               {{"paper", paper}, {"ours", {}}}};
  std::vector<double> shares;
  for (const auto& [failed, reliability] : paper) shares.push_back(failed / 100);
  HANSE_TRY(const auto results, after_failures(shares, [&](double share) {
              overlay.fail(share);
              return mean_of(a.messages, [&] { return overlay.flood(); });
            }));
  for (std::size_t i = 0; i < results.size(); ++i) {
    const auto ours = 100 * results[i].reliability;
    e.figures.push_back({"reliability, %" + after(shares[i]), ours, paper[i].second, 1.0, false, figure::rule::worse});
    e.lines[1].points.emplace_back(paper[i].first, ours);
  }
  return e;
}

/// The variant for several senders. Section 4.2 of the paper has the redundancy, figures 2c and 4 the hops.
expected<experiment> plumtree_experiment(const reproduce_arguments& a) {
  sim::overlay_trial overlay{a.nodes, a.seed, {1, 1, 200}};
  overlay.run_cycles(stable_cycles);
  const auto flood = mean_of(50, [&] { return overlay.flood(); });
  const auto send = [&] { return overlay.broadcast(a.nodes); };
  (void)mean_of(200, send); // the tree forms
  const auto stable = mean_of(100, send);
  const auto hops = [](const std::string& when, double ours, double paper) {
    return figure{"last delivery hop" + when, ours, paper, 3, true, figure::rule::worse, true};
  };
  experiment e{{{"flood: redundancy", flood.redundancy, 3, 0.1},
                {"flood: last delivery hop", flood.last_hop, 9, 1, true},
                {"redundancy", stable.redundancy, 0, 0.05},
                hops("", stable.last_hop, 17),
                {"reliability, %", 100 * stable.reliability, 100, 0.01}},
               "failed nodes, %",
               "last delivery hop",
               {{"paper", {{0, 17}, {40, 16}, {60, 15.5}, {80, 14}}}, {"ours", {{0, stable.last_hop}}}}};
  const std::vector<double> shares{0.4, 0.6, 0.8};
  HANSE_TRY(const auto results, after_failures(shares, [&](double share) {
              overlay.fail(share);
              return mean_of(a.messages, send);
            }));
  for (std::size_t i = 0; i < results.size(); ++i) {
    e.figures.push_back(hops(after(shares[i]), results[i].last_hop, e.lines[0].points[i + 1].second));
    e.figures.push_back({"redundancy" + after(shares[i]), results[i].redundancy});
    e.figures.push_back({"reliability, %" + after(shares[i]), 100 * results[i].reliability});
    e.lines[1].points.emplace_back(100 * shares[i], results[i].last_hop);
  }
  return e;
}

/// Repeats a run of gerbil-simsub, a simulator by gossipsub's author (github.com/vyzo/gerbil-simsub): 5 nodes send
/// messages over links of 10 to 150 ms. It counts the payloads of gossipsub 1.0 for 1000 nodes, and of 1.1 for 100.
expected<experiment> gossipsub_experiment(const reproduce_arguments& a) {
  constexpr std::uint32_t sources = 5, messages = 60;
  sim::overlay_trial overlay{a.nodes, a.seed, {10, 150, 5000}};
  overlay.run_cycles(2);
  std::vector<time_ms> delays;
  const auto mean = mean_of(messages, [&] { // the tree forms meanwhile
    const auto m = overlay.broadcast(sources);
    delays.insert(delays.end(), overlay.delays().begin(), overlay.delays().end());
    return m;
  });
  std::ranges::sort(delays);
  if (delays.empty()) return error{errc::timed_out, "no message was delivered"};
  const auto within = [&](const std::string& ms, time_ms limit, double original) {
    const auto share = static_cast<double>(std::ranges::upper_bound(delays, limit) - delays.begin()) /
                       static_cast<double>(delays.size());
    return figure{
        "delivered within " + ms, 100 * share, a.nodes == 100 ? std::optional{original} : std::nullopt, 5, false,
        figure::rule::never};
  };
  experiment e{{{"payloads for each delivery", mean.redundancy + 1, a.nodes == 100 ? 6.74 : 6.28, 0.3, false,
                 figure::rule::worse, true},
                within("100 ms, %", 100, 53.2),
                within("200 ms, %", 200, 100),
                {"last delivery hop", mean.last_hop},
                {"reliability, %", 100 * mean.reliability, 100, 0.01, false, figure::rule::worse}},
               "latency, ms",
               "deliveries, %",
               {{"ours", {}}}};
  for (std::size_t percent = 0; percent <= 100; percent += 5)
    e.lines[0].points.emplace_back(delays[(delays.size() - 1) * percent / 100], percent);
  return e;
}

/// Propositions 5.4 (honest members end with the same blocks) and 5.5 (they stop accepting blocks of a liar), by the
/// paper's rules and with some of them changed. apps/lab/trials/liars.md explains the changes.
expected<experiment> blocklace_experiment(const reproduce_arguments& a) {
  using rule = figure::rule;
  experiment e{{}, "rounds", "accepted blocks of a liar", {}};
  const auto run = [&](const sim::lace_rules& rules) { return sim::run_lace_trials(rules, a.seed, 100); };
  const auto agree = [&](const std::string& rules, const sim::lace_outcome& o, rule fails) {
    e.figures.push_back({"runs that agree, %: " + rules, 100 * o.agreeing, 100, 0, false, fails});
  };
  const auto harm = [&](const std::string& rules, const sim::lace_outcome& o, rule fails) {
    const auto late = o.harm.back() - o.harm[o.harm.size() / 2];
    e.figures.push_back({"blocks of a liar accepted late: " + rules, late, 0, 0.5, false, fails, true});
    e.lines.push_back({rules, {}});
    for (std::size_t i = 0; i < o.harm.size(); ++i) e.lines.back().points.emplace_back(i, o.harm[i]);
  };
  agree("the paper's rules", run({}), rule::never);
  agree("any evidence counts", run({.takes_any_evidence = true}), rule::any_difference);
  agree("blocks hide forks", run({.shows_forks = false, .takes_any_evidence = true}), rule::never);
  agree("members fall silent", run({.writes_forever = false, .takes_any_evidence = true}), rule::never);
  agree("silent members confirm", run({.writes_forever = false, .takes_any_evidence = true, .acknowledges = true}),
        rule::any_difference);
  harm("the paper's rules", run({.has_accomplice = true}), rule::never);
  harm("accomplices are shunned", run({.takes_any_evidence = true, .shuns = true, .has_accomplice = true}),
       rule::any_difference);
  harm("Hanse, until it is expelled", run({.repels = false}), rule::never);
  return e;
}

struct experiment_kind {
  const char* name;
  const char* source;
  std::uint32_t nodes; ///< of the original
  expected<experiment> (*run)(const reproduce_arguments&);
};
constexpr std::array experiment_kinds{
    experiment_kind{"hyparview", "DSN 2007", 10'000, hyparview_experiment},
    experiment_kind{"plumtree", "SRDS 2007", 10'000, plumtree_experiment},
    experiment_kind{"gossipsub", "gerbil-simsub, 2022", 1000, gossipsub_experiment},
    experiment_kind{"blocklace", "arXiv 2402.08068", 9, blocklace_experiment},
};

/// "agrees", "differs", "better" or "worse", or why there is nothing to compare with.
std::string judge(const figure& f, bool has_original_size) {
  if (!f.original) return "not published";
  if (f.depends_on_size && !has_original_size) return "other size";
  if (std::abs(f.ours - *f.original) <= f.tolerance) return "agrees";
  const bool is_better = (f.ours < *f.original) == f.less_is_better;
  if (f.fails == figure::rule::any_difference) return "differs";
  return is_better ? "better" : f.fails == figure::rule::worse ? "differs" : "worse";
}

std::string digits(double value) {
  std::ostringstream out;
  out << std::setprecision(4) << value;
  return out.str();
}

void reproduce(command_context& c, reproduce_arguments a) {
  const auto& kind = *std::ranges::find(experiment_kinds, a.name, &experiment_kind::name);
  if (a.nodes == 0) a.nodes = kind.nodes;
  const auto result = kind.run(a);
  if (!result) return c.fail("reproduce " + a.name, result.error());
  text_table table{{"", ">original", ">ours", ">tolerance", ""}};
  auto rows = nlohmann::json::array();
  std::string csv = "figure,original,ours,tolerance,verdict\n";
  for (const auto& f : result->figures) {
    const auto verdict = judge(f, a.nodes == kind.nodes), original = f.original ? digits(*f.original) : "";
    const auto tolerance = f.original ? digits(f.tolerance) : "";
    if (verdict == "differs") c.exit_code = exit_failed;
    table.add({f.name, original, digits(f.ours), tolerance, verdict});
    csv += csv_field(f.name) + ',' + original + ',' + digits(f.ours) + ',' + tolerance + ',' + verdict + '\n';
    rows.push_back({{"figure", f.name},
                    {"original", f.original ? nlohmann::json(*f.original) : nlohmann::json(nullptr)},
                    {"ours", f.ours},
                    {"tolerance", f.tolerance},
                    {"verdict", verdict}});
  }
  c.print({{"experiment", a.name}, {"nodes", a.nodes}, {"seed", a.seed}, {"figures", rows}},
          [&] { table.print(c.out); });
  if (const auto written = replace_file(fs::path{a.out} / (a.name + ".csv"), csv); !written)
    return c.fail("write the results", written.error());
  const auto title = a.name + ", " + std::to_string(a.nodes) + " nodes";
  const auto undrawn =
      write_plots(a.out, a.name + "-plot", {{a.name, title, {result->x_name}, {result->y_name}, result->lines}});
  if (!undrawn) return c.fail("write the results", undrawn.error());
  if (!undrawn->empty()) c.err << printable(*undrawn) << '\n';
}

} // namespace

void add_reproduce_command(CLI::App& sim, command_context& context) {
  auto* r = sim.add_subcommand("reproduce", "Repeat a published experiment, and compare with its figures");
  auto a = std::make_shared<reproduce_arguments>();
  std::vector<std::string> names;
  std::string sources;
  for (const auto& kind : experiment_kinds) {
    names.emplace_back(kind.name);
    sources += (sources.empty() ? "" : ", ") + names.back() + " (" + kind.source + ")";
  }
  r->add_option("NAME", a->name, sources)->required()->check(CLI::IsMember(names));
  r->add_option(
       "--nodes", a->nodes,
       "How many nodes (not for blocklace). Figures that depend on it are only checked with the original's number")
      ->check(CLI::Range(50U, 20'000U));
  r->add_option("--messages", a->messages, "How many messages to send after each failure")
      ->check(CLI::Range(1U, 100'000U))
      ->capture_default_str();
  r->add_option("--seed", a->seed, "The seed of all randomness")->capture_default_str();
  r->add_option("--out", a->out, "The directory for NAME.csv, NAME.svg and its script")->capture_default_str();
  r->footer("Exit status 1 if a figure is out of its tolerance. 10000 nodes take 4 GiB.\n\n"
            "Example:\n  hanse sim reproduce hyparview --nodes 1000");
  r->callback([&context, a] { reproduce(context, *a); });
}

} // namespace hanse::app
