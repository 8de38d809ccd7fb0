// Measures hnswlib on a data set with known neighbours, on one thread:
//
//   bench SET PASSES EF...
//
// It builds a graph over SET.base.vf32, and runs all queries of SET.query.vf32 once for each pass and ef. It prints
// lines in the format of Go's benchmarks. recall@10 is the share of the ten true neighbours, from SET.truth.vgt, that
// were found.
// Rows are of unit length, so that the inner product orders them as the cosine does.
//
// Files are little endian, as this program expects its machine to be.
//   *.vf32  "VF32", u32 version 1, u32 rows, u32 dimension, rows x dimension f32
//   *.vgt   "VGT1", u32 version 1, u32 queries, u32 depth, queries x depth u32 rows (best first), as many f32 scores

#include <hnswlib/hnswlib.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <exception>
#include <fstream>
#include <stdexcept>
#include <string>
#include <vector>

namespace {

constexpr size_t kNeighbours = 10;
constexpr size_t kM = 16;
constexpr size_t kEfConstruction = 200;
constexpr uint64_t kMaxValues = uint64_t{1} << 32;

using Graph = hnswlib::HierarchicalNSW<float>;
using Clock = std::chrono::steady_clock;

double SecondsSince(Clock::time_point start) { return std::chrono::duration<double>(Clock::now() - start).count(); }

// A table of a file: rows of equal length.
template <typename T>
struct Table {
  size_t rows = 0;
  size_t columns = 0;
  std::vector<T> values;

  const T* Row(size_t i) const { return values.data() + i * columns; }
};

// Reads the first table of a file. It throws if the file is malformed.
template <typename T>
Table<T> ReadTable(const std::string& path, const char* magic) {
  std::ifstream in(path, std::ios::binary);
  char found[4];
  uint32_t header[3];  // version, rows, columns
  if (!in.read(found, sizeof found) || !in.read(reinterpret_cast<char*>(header), sizeof header)) {
    throw std::runtime_error(path + ": cannot be read");
  }
  if (std::memcmp(found, magic, sizeof found) != 0 || header[0] != 1) {
    throw std::runtime_error(path + ": is not a file of " + magic + " version 1");
  }
  Table<T> table;
  table.rows = header[1];
  table.columns = header[2];
  if (table.rows == 0 || table.columns == 0 || uint64_t{table.rows} * table.columns > kMaxValues) {
    throw std::runtime_error(path + ": is empty or too large");
  }
  table.values.resize(table.rows * table.columns);
  if (!in.read(reinterpret_cast<char*>(table.values.data()), table.values.size() * sizeof(T))) {
    throw std::runtime_error(path + ": is truncated");
  }
  return table;
}

void Build(Graph& graph, const Table<float>& base) {
  const auto start = Clock::now();
  for (size_t row = 0; row < base.rows; row++) graph.addPoint(base.Row(row), row);
  std::printf("BenchmarkHnswlibBuild 1 %.0f ns/op\n", SecondsSince(start) * 1e9);
}

// Runs every query once.
void Search(Graph& graph, size_t ef, const Table<float>& queries, const Table<uint32_t>& truth) {
  graph.setEf(ef);
  size_t hits = 0;
  double seconds = 0;
  for (size_t i = 0; i < queries.rows; i++) {
    const auto start = Clock::now();
    auto found = graph.searchKnn(queries.Row(i), kNeighbours);
    seconds += SecondsSince(start);
    const uint32_t* want = truth.Row(i);
    for (; !found.empty(); found.pop()) hits += std::count(want, want + kNeighbours, found.top().second);
  }
  const double n = static_cast<double>(queries.rows);
  std::printf("BenchmarkHnswlibSearch/ef=%zu 1 %.0f QPS %.4f recall@10\n", ef, n / seconds,
              static_cast<double>(hits) / (n * kNeighbours));
}

void Run(const std::string& set, int passes, const std::vector<std::string>& efs) {
  const auto base = ReadTable<float>(set + ".base.vf32", "VF32");
  const auto queries = ReadTable<float>(set + ".query.vf32", "VF32");
  const auto truth = ReadTable<uint32_t>(set + ".truth.vgt", "VGT1");
  if (queries.columns != base.columns || truth.rows != queries.rows || truth.columns < kNeighbours) {
    throw std::runtime_error(set + ": the files do not belong together");
  }
  hnswlib::InnerProductSpace space(base.columns);
  Graph graph(&space, base.rows, kM, kEfConstruction);
  Build(graph, base);
  for (const auto& ef : efs) {
    for (int pass = 0; pass < passes; pass++) Search(graph, std::stoul(ef), queries, truth);
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 4) {
    std::fprintf(stderr, "usage: bench SET PASSES EF...\n");
    return 2;
  }
  try {
    Run(argv[1], std::stoi(argv[2]), std::vector<std::string>(argv + 3, argv + argc));
  } catch (const std::exception& e) {
    std::fprintf(stderr, "bench: %s\n", e.what());
    return 1;
  }
}
