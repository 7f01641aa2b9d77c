package ticketing

import (
	"strings"
	"unicode"
)

// blanks are white space, control characters and other invisible characters.
var blanks = &unicode.RangeTable{
	R16: []unicode.Range16{
		{Lo: 0x0001, Hi: 0x0020, Stride: 1},
		{Lo: 0x007F, Hi: 0x00A0, Stride: 1},
		{Lo: 0x00AD, Hi: 0x00AD, Stride: 1},
		{Lo: 0x034F, Hi: 0x034F, Stride: 1},
		{Lo: 0x061C, Hi: 0x061C, Stride: 1},
		{Lo: 0x115F, Hi: 0x1160, Stride: 1},
		{Lo: 0x1680, Hi: 0x1680, Stride: 1},
		{Lo: 0x180E, Hi: 0x180E, Stride: 1},
		{Lo: 0x2000, Hi: 0x200F, Stride: 1},
		{Lo: 0x2028, Hi: 0x202F, Stride: 1},
		{Lo: 0x205F, Hi: 0x206F, Stride: 1},
		{Lo: 0x3000, Hi: 0x3000, Stride: 1},
		{Lo: 0x3164, Hi: 0x3164, Stride: 1},
		{Lo: 0xFEFF, Hi: 0xFEFF, Stride: 1},
		{Lo: 0xFFA0, Hi: 0xFFA0, Stride: 1},
		{Lo: 0xFFF9, Hi: 0xFFFB, Stride: 1},
	},
	R32: []unicode.Range32{{Lo: 0xE0000, Hi: 0xE007F, Stride: 1}},
}

var quotes = [][2]string{{`"`, `"`}, {"'", "'"}, {"“", "”"}, {"‘", "’"}}

func isBlank(r rune) bool { return unicode.Is(blanks, r) }

// isPasted reports whether r is an invisible character or a curly quote, which pasted text often contains.
func isPasted(r rune) bool { return isBlank(r) || '\u2018' <= r && r <= '\u201F' }

// cleaned strips invisible characters and one pair of quotes from around a value. Env files and pasting often
// leave them there.
func cleaned(text string) string {
	text = strings.TrimFunc(text, isBlank)
	for _, pair := range quotes {
		rest, opens := strings.CutPrefix(text, pair[0])
		if inner, closes := strings.CutSuffix(rest, pair[1]); opens && closes {
			return strings.TrimFunc(inner, isBlank)
		}
	}
	return text
}
