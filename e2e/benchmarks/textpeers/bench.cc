// Ranks texts by BM25 with Xapian or SQLite's FTS5, on one thread, for the benchmarks in e2e/benchmarks/speed/text_linux_test.go:
//
//   bench ENGINE FORMS index PATH < TEXTS
//   bench ENGINE FORMS search PATH < QUESTIONS
//
// ENGINE is xapian or fts5. FORMS is whole for whole words, or english for their stems. Each line of the input is a text
// or a question in ASCII. For each question, search prints a line with the nanoseconds that it took and the line numbers,
// from 0, of the ten best texts that have any of its words.
//
// Neither engine stores the texts, and each index is merged into its most compact form.

#include <sqlite3.h>
#include <xapian.h>

#include <chrono>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <functional>
#include <iostream>
#include <memory>
#include <regex>
#include <stdexcept>
#include <string>
#include <vector>

namespace {

constexpr int kHits = 10;

using Hits = std::vector<long>;  // both engines number the texts from 1

// Answers the questions of the input. search gets their words, joined by OR and each between two quotes.
void Answer(const std::string& quote, const std::function<Hits(const std::string&)>& search) {
  const std::regex word("[[:alnum:]]+");
  for (std::string line; std::getline(std::cin, line);) {
    std::string query;
    for (std::sregex_iterator w(line.begin(), line.end(), word), end; w != end; ++w) {
      query += (query.empty() ? "" : " OR ") + quote + w->str() + quote;
    }
    const auto start = std::chrono::steady_clock::now();
    const Hits hits = search(query);
    std::cout << std::chrono::nanoseconds(std::chrono::steady_clock::now() - start).count();
    for (long hit : hits) std::cout << ' ' << hit - 1;
    std::cout << '\n';
  }
}

void IndexXapian(const std::string& path, bool stems) {
  setenv("XAPIAN_FLUSH_THRESHOLD", "100000", 1);  // the number of texts between flushes
  const std::string draft = path + ".draft";
  Xapian::WritableDatabase db(
      draft, Xapian::DB_CREATE_OR_OVERWRITE | Xapian::DB_NO_SYNC | Xapian::DB_DANGEROUS | Xapian::DB_NO_TERMLIST);
  Xapian::TermGenerator terms;
  terms.set_stemmer(Xapian::Stem("english"));
  terms.set_stemming_strategy(stems ? Xapian::TermGenerator::STEM_ALL : Xapian::TermGenerator::STEM_NONE);
  for (std::string line; std::getline(std::cin, line);) {
    Xapian::Document document;
    terms.set_document(document);
    terms.index_text_without_positions(line);
    db.add_document(document);
  }
  db.commit();
  db.compact(path, Xapian::DBCOMPACT_SINGLE_FILE);
  std::filesystem::remove_all(draft);
}

void SearchXapian(const std::string& path, bool stems) {
  Xapian::Enquire enquire{Xapian::Database(path)};
  // Use the same k1 and b as the other engines. Xapian's defaults, 1 and 0.5, rank the Cranfield collection worse.
  enquire.set_weighting_scheme(Xapian::BM25Weight(1.2, 0, 1, 0.75, 0.5));
  Xapian::QueryParser parser;
  parser.set_stemmer(Xapian::Stem("english"));
  parser.set_stemming_strategy(stems ? Xapian::QueryParser::STEM_ALL : Xapian::QueryParser::STEM_NONE);
  Answer("", [&](const std::string& query) {
    enquire.set_query(parser.parse_query(query));
    const Xapian::MSet best = enquire.get_mset(0, kHits);
    return Hits(best.begin(), best.end());
  });
}

// A connection to SQLite. Its methods throw if they fail.
class Sqlite {
 public:
  using Statement = std::unique_ptr<sqlite3_stmt, decltype(&sqlite3_finalize)>;

  Sqlite(const std::string& path, int flags) {
    sqlite3* db = nullptr;
    const int status = sqlite3_open_v2(path.c_str(), &db, flags | SQLITE_OPEN_NOMUTEX, nullptr);
    db_.reset(db);
    Check(status);
  }

  void Execute(const std::string& sql) { Check(sqlite3_exec(db_.get(), sql.c_str(), nullptr, nullptr, nullptr)); }

  Statement Prepare(const std::string& sql) {
    sqlite3_stmt* statement = nullptr;
    Check(sqlite3_prepare_v2(db_.get(), sql.c_str(), -1, &statement, nullptr));
    return {statement, sqlite3_finalize};
  }

  // Runs a statement with one parameter, and returns the first column of its rows.
  Hits Run(const Statement& statement, const std::string& parameter) {
    Check(sqlite3_bind_text(statement.get(), 1, parameter.c_str(), -1, SQLITE_STATIC));
    Hits rows;
    while (sqlite3_step(statement.get()) == SQLITE_ROW) rows.push_back(sqlite3_column_int64(statement.get(), 0));
    Check(sqlite3_reset(statement.get()));  // returns the error of the last step
    return rows;
  }

 private:
  void Check(int status) {
    if (status != SQLITE_OK) throw std::runtime_error(sqlite3_errmsg(db_.get()));
  }

  std::unique_ptr<sqlite3, decltype(&sqlite3_close)> db_{nullptr, sqlite3_close};
};

// The index keeps positions, because FTS5 counts them for BM25.
void IndexFts5(const std::string& path, bool stems) {
  Sqlite db(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE);
  db.Execute("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; BEGIN");
  db.Execute(std::string("CREATE VIRTUAL TABLE texts USING fts5(text, content = '', tokenize = '") +
             (stems ? "porter " : "") + "unicode61')");
  db.Execute("INSERT INTO texts(texts, rank) VALUES ('hashsize', 256 << 20)");
  const auto insert = db.Prepare("INSERT INTO texts(text) VALUES (?)");
  for (std::string line; std::getline(std::cin, line);) db.Run(insert, line);
  db.Execute("INSERT INTO texts(texts) VALUES ('optimize'); COMMIT; VACUUM");
}

void SearchFts5(const std::string& path) {
  Sqlite db(path, SQLITE_OPEN_READONLY);
  db.Execute("PRAGMA mmap_size = 2000000000");
  // ORDER BY rank would sort all matches.
  const auto select =
      db.Prepare("SELECT rowid FROM texts WHERE texts MATCH ? ORDER BY bm25(texts) LIMIT " + std::to_string(kHits));
  Answer("\"", [&](const std::string& query) { return db.Run(select, query); });
}

void Run(const std::string& engine, const std::string& forms, const std::string& action, const std::string& path) {
  if (forms != "whole" && forms != "english") throw std::runtime_error("unknown forms " + forms);
  const bool stems = forms == "english";
  if (engine == "xapian" && action == "index") return IndexXapian(path, stems);
  if (engine == "xapian" && action == "search") return SearchXapian(path, stems);
  if (engine == "fts5" && action == "index") return IndexFts5(path, stems);
  if (engine == "fts5" && action == "search") return SearchFts5(path);
  throw std::runtime_error("unknown engine or action");
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 5) {
    std::cerr << "usage: bench xapian|fts5 whole|english index|search PATH\n";
    return 2;
  }
  std::ios::sync_with_stdio(false);
  try {
    Run(argv[1], argv[2], argv[3], argv[4]);
    return 0;
  } catch (const Xapian::Error& e) {
    std::cerr << "bench: " << e.get_description() << '\n';
  } catch (const std::exception& e) {
    std::cerr << "bench: " << e.what() << '\n';
  }
  return 1;
}
