// Prints generated regular expressions with Go's verdict on each, one to a line. Texts are in hexadecimal:
//
//	PATTERN error MESSAGE
//	PATTERN ok TEXT:START:END ...
//
// START and END are those of the first match, or -1.
package main

import (
	"bufio"
	"fmt"
	"math/rand"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// Parts of patterns, separated by spaces. Most sequences of them are valid, and the others are near misses.
var (
	atoms = strings.Fields(`a a b b A k s é É α 1 _ - , : < > # & ~ ] } { . . ^ $ \b \B \A \z \d \D \s \S \w \W
		\. \- \_ \< \> \/ \" \# \& \~ \n \t \v \a \f \r \0 \07 \101 \18 \777 \x41 \xe9 \x{e9} \x{0000041} \x{D800}
		\x{10FFFF} \Q\E \Qa.\E \Q\\E \pL \PL \pl \pN \p{Lu} \p{^Lu} \P{^Ll} \p{Greek} \p{Cs} \P{Cs} \p{Any} \P{Any}
		\p{ASCII} \p{L_u} (?i) (?-i) (?s) (?m) (?U) (?-U) (?) (?ii) (?i-i) (?is-m) () (?:) | |`)
	repeats = strings.Fields(`* + ? *? +? ?? {2} {0} {1,} {0,2} {1,2}? {01} {1,02} {,2} {2`)
	opens   = strings.Fields(`( ( (?: (?i: (?U: (?-s: (?sU-i: (?P<n> (?P<n> (?<m> (?P<1> (?P<1a> (?P<_1a>`)
	members = strings.Fields(`a b z A k é α 0 - - - ^ [ ] : & && ~~ -- . \\ \] \- \d \D \s \S \w \W \pL \P{Lu}
		\p{^L} \p{Cs} [:alpha:] [:^alpha:] [:^upper:] [:word:] [:space:] [: :] a-z A-Z !-- \x00-\x{10FFFF} \x41
		\x{D800} \x{D800}-\x{DFFF} \x{D000}-\x{D900} \101 \n`)
	mistakes = strings.Fields(`( ) [ \ \1 \8 \C \E \Z \y \é \x \x4 \xg1 \x{ \x{} \x{110000} \p \p{ \p{} \p{^} \p{Foo} \Q
		(? (?-) (?i-) (?--i) (?x) (?= (?P (?P< (?P<> (?P<a-b> (?<! (?P=n) ** {2,1} {1001} {99999999999} [z-a] [[:foo:]]
		[[:^^alpha:]] [\b]`)
	letters = []string{"a", "a", "b", "A", "B", "k", "K", "\u212a", "s", "\u017f", "é", "É", "α", "1", "0", "_", "-", ".", " ", "\n",
		"\t", "\v", "{", "}", ",", "2", "[", "]", "&", "^", ":", "<", "\\", "\ue000"}
)

var (
	random *rand.Rand
	out    = bufio.NewWriter(os.Stdout)
)

func pick(choices []string) string { return choices[random.Intn(len(choices))] }

func several(most int, part func() string) string {
	var text strings.Builder
	for n := 1 + random.Intn(most); n > 0; n-- {
		text.WriteString(part())
	}
	return text.String()
}

func sequence(depth int) string { return several(3, func() string { return piece(depth) }) }

func piece(depth int) string {
	var text string
	switch kind := random.Intn(40); {
	case kind == 0:
		text = pick(mistakes)
	case kind == 1:
		text = pick([]string{" ", `\ `, "\\\n", "\\\x00"})
	case kind < 9:
		text = pick([]string{"[", "[", "[^"}) + several(4, func() string { return pick(members) }) + "]"
	case kind < 16 && depth > 0:
		text = pick(opens) + sequence(depth-1) + ")"
	default:
		text = pick(atoms)
	}
	if random.Intn(3) == 0 {
		text += pick(repeats)
	}
	return text
}

func judge(pattern string, texts ...string) {
	expression, err := regexp.Compile(pattern)
	if err != nil {
		fmt.Fprintf(out, "%x error %x\n", pattern, err.Error())
		return
	}
	for len(texts) < 12 {
		texts = append(texts, several(5, func() string { return pick(letters) }))
	}
	fmt.Fprintf(out, "%x ok", pattern)
	for _, text := range append(texts, "") {
		span := append(expression.FindStringIndex(text), -1, -1)
		fmt.Fprintf(out, " %x:%d:%d", text, span[0], span[1])
	}
	fmt.Fprintln(out)
}

func judgeClass(name string) {
	for _, spelling := range []string{name, strings.ToLower(name), strings.ToUpper(name), strings.ReplaceAll(name, "_", " ")} {
		for _, form := range []string{`\p{%s}`, `\p{^%s}`, `[^\P{%s}]`} {
			judge(fmt.Sprintf(form, spelling))
		}
	}
}

func main() {
	defer out.Flush()
	count, _ := strconv.Atoi(os.Args[1])
	seed, _ := strconv.ParseInt(os.Args[2], 10, 64)
	random = rand.New(rand.NewSource(seed))
	for c := rune(0); c < 130; c++ {
		for _, form := range []string{`%c`, `\%c`, `[%c]`, `[\%c]`, `[a%cb]`, `\Q%c`, `\p%c`, `(?%c)a`} {
			judge(fmt.Sprintf(form, c), string(c))
		}
	}
	for _, table := range []map[string]*unicode.RangeTable{unicode.Categories, unicode.Scripts} {
		for name := range table {
			judgeClass(name)
		}
	}
	for name := range unicode.CategoryAliases {
		judgeClass(name)
	}
	judgeClass("Assigned")
	for ; count > 0; count-- {
		judge(sequence(2))
	}
}
