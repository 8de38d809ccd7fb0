package formats

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// An .npy file is a NumPy array: a header, which is a Python literal, and the values.
// Each row is a vector. Ids and metadata are in a sidecar file, with one line per row.
// Without that file, the ids are the row numbers, from 0.

// SidecarSuffix is appended to the array's file name to name its sidecar.
const SidecarSuffix = ".jsonl"

const (
	npyMagic     = "\x93NUMPY"
	npyHeader    = 128 // size of the header that export writes
	maxNPYHeader = 1 << 16
	maxDimension = 1 << 16
)

// npyShape describes the values of an array.
type npyShape struct {
	rows, columns int64
	size          int // the size of one value in bytes
	value         func([]byte) float64
	// columnMajor is true if the array is stored in Fortran order, as transposed arrays and arrays from
	// pandas are.
	columnMajor bool
}

var npyFields = regexp.MustCompile(`'(descr|fortran_order|shape)': *(?:'([^']*)'|(True|False)|\(([\d, ]*)\))`)

// readNPYHeader reads everything before the values.
func readNPYHeader(r io.Reader) (*npyShape, error) {
	start := make([]byte, 10)
	if _, err := io.ReadFull(r, start); err != nil || string(start[:6]) != npyMagic {
		return nil, errors.New("the file is not a NumPy array")
	}
	length := uint32(binary.LittleEndian.Uint16(start[8:]))
	if start[6] > 1 {
		rest := make([]byte, 2)
		if _, err := io.ReadFull(r, rest); err != nil {
			return nil, errors.New("the header is cut off")
		}
		length |= uint32(binary.LittleEndian.Uint16(rest)) << 16
	}
	if length > maxNPYHeader {
		return nil, fmt.Errorf("the header is too large: %d bytes", length)
	}
	header := make([]byte, length)
	if _, err := io.ReadFull(r, header); err != nil {
		return nil, errors.New("the header is cut off")
	}
	return parseNPYHeader(string(header))
}

func parseNPYHeader(header string) (*npyShape, error) {
	fields := map[string]string{}
	for _, field := range npyFields.FindAllStringSubmatch(header, -1) {
		fields[field[1]] = field[2] + field[3] + field[4]
	}
	if fields["fortran_order"] == "" {
		return nil, errors.New("the header does not specify the order of the values")
	}
	shape := &npyShape{columnMajor: fields["fortran_order"] == "True"}
	lengths := strings.Split(strings.TrimRight(fields["shape"], ", "), ",")
	var err [2]error
	if len(lengths) == 2 {
		shape.rows, err[0] = strconv.ParseInt(strings.TrimSpace(lengths[0]), 10, 64)
		shape.columns, err[1] = strconv.ParseInt(strings.TrimSpace(lengths[1]), 10, 64)
	}
	if len(lengths) != 2 || errors.Join(err[:]...) != nil || shape.columns > maxDimension {
		return nil, fmt.Errorf("the array has the shape (%s), not (vectors, dimension)", fields["shape"])
	}
	if shape.size, shape.value = npyType(fields["descr"]); shape.value == nil {
		return nil, fmt.Errorf("the array has values of type %s: save it with astype('float32')",
			row.Quote(fields["descr"]))
	}
	return shape, nil
}

// npyType returns the size and the decoder of a dtype such as <f4. The decoder is nil if
// the type is not supported.
func npyType(descr string) (size int, value func([]byte) float64) {
	if descr == "" {
		return 0, nil
	}
	var order binary.ByteOrder = binary.LittleEndian
	if descr[0] == '>' {
		order = binary.BigEndian
	}
	switch descr[1:] {
	case "f2":
		return 2, func(b []byte) float64 { return float16(order.Uint16(b)) }
	case "f4":
		return 4, func(b []byte) float64 { return float64(math.Float32frombits(order.Uint32(b))) }
	case "f8":
		return 8, func(b []byte) float64 { return math.Float64frombits(order.Uint64(b)) }
	case "i1":
		return 1, func(b []byte) float64 { return float64(int8(b[0])) }
	case "u1":
		return 1, func(b []byte) float64 { return float64(b[0]) }
	}
	return 0, nil
}

// float16 decodes an IEEE 754 half-precision number.
func float16(bits uint16) float64 {
	exponent, fraction := int(bits>>10&0x1f), float64(bits&0x3ff)
	value := math.Ldexp(fraction+1024, exponent-25)
	switch {
	case exponent == 0:
		value = math.Ldexp(fraction, -24)
	case exponent == 0x1f && fraction == 0:
		value = math.Inf(1)
	case exponent == 0x1f:
		value = math.NaN()
	}
	if bits>>15 == 1 {
		return -value
	}
	return value
}

// npyRows reads the vectors of an array.
type npyRows struct {
	shape   *npyShape
	values  io.Reader // the array's values in row-major order
	buffer  []byte
	row     int64
	sidecar *jsonLines // the file with ids and metadata, or nil
}

func openNPY(src *Input) (*npyRows, error) {
	values := src.bytes()
	shape, err := readNPYHeader(values)
	if err != nil {
		return nil, err
	}
	n := &npyRows{shape: shape, buffer: make([]byte, shape.columns*int64(shape.size))}
	if shape.columnMajor && shape.columns > 0 {
		stored := io.NewSectionReader(src.file, src.BytesRead, src.Size-src.BytesRead)
		if stored.Size()/int64(len(n.buffer)) < shape.rows {
			return nil, errors.New("the file is cut off")
		}
		values = &counter{&transposer{stored: stored, shape: shape, step: transposeBytes}, &src.BytesRead}
	}
	n.values = bufio.NewReaderSize(values, HeadBytes)
	if sidecar, err := os.Open(src.path + SidecarSuffix); err == nil {
		src.OnClose(sidecar.Close)
		n.sidecar = &jsonLines{text: bufio.NewReaderSize(sidecar, HeadBytes)}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return n, nil
}

func (n *npyRows) Next() (row.Row, error) {
	if n.row == n.shape.rows {
		if n.sidecar != nil {
			if _, err := n.sidecar.Next(); !errors.Is(err, io.EOF) {
				return row.Row{}, errors.Join(err, fmt.Errorf("%s has more lines than the array has rows", SidecarSuffix))
			}
		}
		return row.Row{}, io.EOF
	}
	if _, err := io.ReadFull(n.values, n.buffer); err != nil {
		return row.Row{}, fmt.Errorf("row %d: the file is cut off: %w", n.row, err)
	}
	r := row.Row{Line: int(n.row)}
	if n.sidecar == nil {
		r.ID = strconv.FormatInt(n.row, 10)
	} else {
		other, err := n.sidecar.Next()
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("%s has fewer lines than the array has rows", SidecarSuffix)
		}
		if err != nil {
			return row.Row{}, err
		}
		r.Members, r.Err = other.Members, other.Err
	}
	vector := make([]float32, n.shape.columns)
	for i := range vector {
		vector[i] = float32(n.shape.value(n.buffer[i*n.shape.size:]))
	}
	n.row++
	r.Vector = vector
	return r, nil
}

// transposeBytes is how much of a column-major array is buffered.
const transposeBytes = 16 << 20

// A transposer reads a column-major array in row-major order.
type transposer struct {
	stored io.ReaderAt
	shape  *npyShape
	step   int64 // the number of bytes to buffer at once; must hold at least one row
	row    int64 // the first row not yet read
	buffer []byte
	left   []byte // unread part of buffer
}

// Read implements io.Reader.
func (t *transposer) Read(p []byte) (int, error) {
	if len(t.left) == 0 {
		if err := t.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, t.left)
	t.left = t.left[n:]
	return n, nil
}

func (t *transposer) fill() error {
	size := int64(t.shape.size)
	width := t.shape.columns * size
	rows := min(t.step/width, t.shape.rows-t.row)
	if rows == 0 {
		return io.EOF
	}
	t.buffer = slices.Grow(t.buffer[:0], int(rows*width))[:rows*width]
	part := make([]byte, rows*size)
	for column := range t.shape.columns {
		if _, err := t.stored.ReadAt(part, (column*t.shape.rows+t.row)*size); err != nil {
			return err
		}
		for row := range rows {
			copy(t.buffer[row*width+column*size:], part[row*size:][:size])
		}
	}
	t.row, t.left = t.row+rows, t.buffer
	return nil
}

// EncodeNPY writes the vectors to f as an array, and the other members to sidecar.
func EncodeNPY(f *os.File, sidecar io.Writer, data iter.Seq2[row.Row, error]) error {
	out, lines := bufio.NewWriterSize(f, HeadBytes), bufio.NewWriterSize(sidecar, HeadBytes)
	_, _ = out.Write(make([]byte, npyHeader)) // a write error is reported by a later Write or Flush
	rows, columns := 0, 0
	var buffer []byte
	for r, err := range data {
		if err != nil {
			return err
		}
		rows, columns = rows+1, len(r.Vector)
		buffer = buffer[:0]
		for _, x := range r.Vector {
			buffer = binary.LittleEndian.AppendUint32(buffer, math.Float32bits(x))
		}
		if _, err := out.Write(buffer); err != nil {
			return err
		}
		if _, err := lines.Write(append(row.AppendObject(buffer[:0], r.Members), '\n')); err != nil {
			return err
		}
	}
	header := fmt.Appendf([]byte(npyMagic),
		"\x01\x00%c\x00{'descr': '<f4', 'fortran_order': False, 'shape': (%d, %d), }", npyHeader-10, rows, columns)
	for len(header) < npyHeader-1 {
		header = append(header, ' ')
	}
	if err := errors.Join(out.Flush(), lines.Flush()); err != nil {
		return err
	}
	_, err := f.WriteAt(append(header, '\n'), 0)
	return err
}
